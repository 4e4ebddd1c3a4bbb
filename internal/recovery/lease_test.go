package recovery_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/recovery"
)

func TestWhichEpochMayHaveLostALease(t *testing.T) {
	// The server has started at 100.9 s. It counts the seconds of its clock, so it seems to have started at 100 s.
	prompt := &recovery.Epoch{RunID: "a", Started: at(100), Seen: at(101)}
	late := &recovery.Epoch{RunID: "a", Started: at(100), Seen: at(500)}
	for _, c := range []struct {
		name      string
		confirmed float64
		epoch     *recovery.Epoch
		isLost    bool
	}{
		{"long before the restart", 10, prompt, true},
		{"just before it", 100.89, prompt, true},
		{"just before one that is seen late", 100.89, late, true},
		{"after the epoch was seen", 101, prompt, false},
		{"after the pause of one that is seen late", 102.9, late, false},
		{"on a server that is not known", 10, nil, false},
	} {
		require.Equal(t, c.isLost, recovery.ConfirmedAt(at(c.confirmed)).MayBeLostIn(c.epoch), c.name)
	}
}

func TestEachEpochIsAskedOnce(t *testing.T) {
	a, b := &recovery.Epoch{RunID: "a", Started: at(100), Seen: at(101)}, &recovery.Epoch{RunID: "b", Started: at(99), Seen: at(105)}
	before := recovery.ConfirmedAt(at(10))
	c := before.WithRestoration(a).WithRestoration(nil)
	require.False(t, c.MayBeLostIn(a))
	require.True(t, c.MayBeLostIn(b), "another node of the quorum, which has started earlier and answers later")
	require.True(t, before.MayBeLostIn(a), "a Confirmation never changes")

	require.False(t, c.WithExtension(at(50)).MayBeLostIn(a))
	require.Equal(t, recovery.ConfirmedAt(at(110)), c.WithExtension(at(110)).WithExtension(at(50)), "it keeps no more than it needs")
}

func TestWithoutFencingAKeyComesBackOnlyInThePause(t *testing.T) {
	require.Equal(t, recovery.Pause, recovery.MaxAge(false))
	require.Equal(t, 4*time.Minute, recovery.MaxAge(true))
}
