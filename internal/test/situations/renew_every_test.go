//go:build integration

package situations_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

const watchedKey = "{load}export" // on the first master of a Cluster

// watch holds a lease that only its early renewals can find lost, because its usual one is due after the test.
func watch(t *testing.T, l *distlock.Locker) *distlock.Handle {
	h, err := l.Acquire(background, watchedKey, distlock.WithTTL(time.Hour), distlock.WithRenewEvery(250*time.Millisecond))
	require.NoError(t, err)
	await(t, "a renewal", func() bool { return h.Info().Extensions > 0 })
	return h
}

// serves reports whether the server could grant the lock.
func serves(s *redistest.Server) bool { return s.Try("SET", watchedKey+":other", "", "PX", 1) == nil }

// requireLost logs how long h has outlasted the moment from which another owner could start. Only the tests on virtual
// time assert that, because a loaded machine makes it longer.
func requireLost(t *testing.T, h *distlock.Handle, free time.Time) {
	await(t, "the end of the lease", func() bool { return !h.IsHeld() })
	t.Log("the holder was told to stop after", time.Since(free).Round(time.Millisecond))
	require.ErrorIs(t, h.Err(), distlock.ErrLost)
	_ = h.Release(background)
}

func TestFrequentRenewalsFindAKeyThatTheServerHasLost(t *testing.T) {
	onKinds(t, []string{"plain", "Sentinel", "Cluster"}, func(t *testing.T, d *deployment) {
		l, master := d.locker(t, distlock.Config{NoRecovery: true}, clientOptions{}), d.masters[0]
		for name, lose := range map[string]func(){
			"DEL":      func() { master.Do("DEL", watchedKey) },
			"FLUSHALL": func() { master.Do("FLUSHALL") },
			"an empty restart": func() {
				master.Kill()
				master.Restart()
				master.Await(func() bool { return serves(master) }) // A Cluster needs two seconds.
			},
		} {
			t.Run(name, func(t *testing.T) {
				h := watch(t, l)
				lose()
				requireLost(t, h, time.Now())
			})
		}
	})
}

func TestWithoutTheRecoveryFrequentRenewalsFindALockThatAFailoverHasLost(t *testing.T) {
	cases := []string{"Sentinel planned", "Sentinel SIGKILL", "Cluster planned", "Cluster SIGKILL"}
	inParallel(t, cases, func(t *testing.T, name string) {
		topology, cause, _ := strings.Cut(name, " ")
		p := startReplicaPair(t, topology)
		t.Cleanup(func() { p.logOnFailure(t) })
		p.replica.CutReplication(p.master)
		h := watch(t, newLocker(t, distlock.Config{NoRecovery: true}, p.connect()))
		switch {
		case cause == "SIGKILL":
			p.master.Kill()
		case p.cluster != nil:
			p.replica.Do("CLUSTER", "FAILOVER", "TAKEOVER") // Any other kind would wait for the lost writes, or for votes.
		default:
			await(t, "the failover begins", func() bool {
				return p.sentinels[0].Try("SENTINEL", "FAILOVER", redistest.MasterName) == nil
			})
		}
		namesReplica := func(s *redistest.Server) bool {
			addr := s.Do("SENTINEL", "GET-MASTER-ADDR-BY-NAME", redistest.MasterName).([]any)
			return fmt.Sprint(addr[0], ":", addr[1]) == p.replica.Addr()
		}
		require.Eventually(t, func() bool {
			return serves(p.replica) && (p.cluster != nil || slices.ContainsFunc(p.sentinels, namesReplica))
		}, failoverTimeout, 10*time.Millisecond, "another process can find the new master")
		requireLost(t, h, time.Now())
	})
}
