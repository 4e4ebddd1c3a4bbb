//go:build integration

package situations_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

// hangSentinel returns a Locker whose client depends on a hung Sentinel: the Sentinel hangs before the
// first connection, or together with the master, which the other two Sentinels then replace.
func hangSentinel(t *testing.T, name string, options clientOptions) *distlock.Locker {
	when, wrapper, _ := strings.Cut(name, "+")
	d := startDeployment(t, "plain", true)
	sentinels := redistest.StartSentinels(t, 3, d.masters[0], time.Second)
	await(t, "the Sentinels know the replica", func() bool { return sentinels.Agree(d.masters[0]) })
	d.topology, d.wrapper, d.sentinels = "Sentinel", wrapper, sentinels
	cfg := distlock.Config{MaxRetryDelay: 200 * time.Millisecond}
	if when == "at the start" {
		// The list ends with the only working Sentinel, because go-redis reorders the list at the first
		// answer while it may still be reading it.
		d.sentinels = sentinels[:2]
		l := d.locker(t, cfg, options)
		freeze(t, sentinels[0])
		return l
	}
	d.sentinels = sentinels[:1] // the client uses this one, and learns of the others
	l := d.locker(t, cfg, options)
	mustLock(t, l, "before")
	freeze(t, d.masters[0], sentinels[0])
	require.Eventually(t, func() bool { return sentinels[1:].Agree(d.replicas[0]) },
		failoverTimeout, 50*time.Millisecond)
	return l
}

var sentinelHangs = []string{"at the start", "at the start+value", "with the master"}

func TestAShortReadTimeoutGetsPastAHungSentinel(t *testing.T) {
	inParallel(t, sentinelHangs, func(t *testing.T, name string) {
		mustLock(t, hangSentinel(t, name, clientOptions{ReadTimeout: 500 * time.Millisecond}), "after")
	})
}

func TestTheErrorOfAHungSentinelNamesReadTimeout(t *testing.T) {
	inParallel(t, sentinelHangs, func(t *testing.T, name string) {
		err := tryOnce(hangSentinel(t, name, clientOptions{}), "after")
		if err == nil {
			t.Skip("go-redis did not wait for the hung Sentinel")
		}
		require.ErrorIs(t, err, distlock.ErrUnavailable)
		require.ErrorContains(t, err, "Sentinel")
		require.ErrorContains(t, err, "ReadTimeout")
	})
}
