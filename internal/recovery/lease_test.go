package recovery_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/clock"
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
		require.Equal(t, c.isLost, recovery.NewLeaseState(at(c.confirmed), at(1000)).MayBeLostIn(c.epoch), c.name)
	}
}

func TestAnEpochTakesAKeyBackOnceAndIsAskedAgainAfterItsPause(t *testing.T) {
	a := &recovery.Epoch{RunID: "a", Started: at(100), Seen: at(101), PauseEnd: at(103)}
	b := &recovery.Epoch{RunID: "b", Started: at(99), Seen: at(105), PauseEnd: at(107)}
	before := recovery.NewLeaseState(at(90), at(120))
	c := before.WithRestoreReply(a, before.End(), at(101)).WithRestoreReply(nil, before.End(), at(101))
	require.False(t, c.NeedsRestore(a, at(102.9)))
	require.True(t, c.NeedsRestore(a, at(103)))
	require.False(t, c.MayBeLostIn(a))
	require.False(t, c.WithRestoreReply(a, c.End(), at(103)).NeedsRestore(a, at(104)))
	require.True(t, c.MayBeLostIn(b), "another node of the quorum, which has started earlier and answers later")
	require.True(t, before.MayBeLostIn(a), "a LeaseState never changes")

	longer := c.WithExtension(at(99), at(129))
	require.True(t, longer.NeedsRestore(a, at(99)), "the earlier epoch may have confirmed the longer term")
	require.False(t, longer.MayBeLostIn(a), "a key that is gone now was deleted")
	require.Equal(t, c, c.WithExtension(at(102), at(103)), "a short extension")
	require.True(t, c.WithExtension(at(102), at(132)).NeedsRestore(a, at(103)))
	require.False(t, c.WithExtension(at(110), at(140)).NeedsRestore(a, at(111)))
}

func TestWithoutFencingAKeyComesBackOnlyInThePause(t *testing.T) {
	require.Equal(t, recovery.Pause, new(recovery.Epoch).MaxRestoreAge(false))
	require.Equal(t, 4*time.Minute, new(recovery.Epoch).MaxRestoreAge(true))
}

func TestWhichGrantsAnAppendOnlyFileHasKept(t *testing.T) {
	p, withFile := policy, report("new", 0)
	p.LastAnswer, withFile.HasLoadedAOF = at(100), true
	after := func(previousSeen clock.Instant, r recovery.Report) *recovery.Epoch {
		_, e := learn(recovery.History{}, report("previous", 0), previousSeen).WithReport(r, p, at(120), at(120))
		return e
	}
	require.True(t, after(at(0), withFile).HasKept(at(94)))
	require.False(t, after(at(0), withFile).HasKept(at(96)), "the downtime does not count")
	require.False(t, after(at(0), report("new", 0)).HasKept(at(10)), "a server without the file")
	require.False(t, after(at(98), withFile).HasKept(at(10)), "the previous server had only just got its keys back")

	master := report("previous", time.Hour)
	master.Replication.IsActive = true
	_, e := learn(recovery.History{}, master, at(0)).WithReport(withFile, p, at(120), at(120))
	require.False(t, e.HasKept(at(10)), "the file may be a replica's")
}
