package quorum_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/internal/test/tier"
)

// rival gives the keys to another caller on one node, for the given time.
func (r *fixture) rival(node int, d time.Duration, keys ...string) {
	for _, key := range keys {
		r.servers[node].Do("SET", key, "rival", "PX", d.Milliseconds())
	}
}

// scriptsWithin returns how many scripts each server gets within the given time.
func scriptsWithin(d time.Duration, servers []*redistest.Server) (counts []int) {
	for _, s := range servers {
		s.ForgetRequests()
	}
	time.Sleep(d)
	for _, s := range servers {
		counts = append(counts, s.Requests()["evalsha"])
	}
	return counts
}

// unwatched has no recovery, whose requests would hide those that spread a lease.
var unwatched = distlock.Config{NoRecovery: true}

func TestEachKindOfLeaseReachesANodeThatARivalHasFreed(t *testing.T) {
	tier.Heavy(t)
	acquire := func(opts ...distlock.Option) func(*fixture, *distlock.Locker) (*distlock.Handle, error) {
		return func(_ *fixture, l *distlock.Locker) (*distlock.Handle, error) {
			return l.Acquire(background, "k", opts...)
		}
	}
	kinds := map[string]func(*fixture, *distlock.Locker) (*distlock.Handle, error){
		"plain": acquire(), "renewed": acquire(distlock.WithAutoExtend()), "reader": acquire(distlock.WithShared()),
		"permit": func(r *fixture, l *distlock.Locker) (*distlock.Handle, error) {
			r.rival(0, time.Hour, "k")
			r.rival(1, time.Hour, "k")
			return l.Acquire(background, "k", distlock.WithPermits(2))
		},
		"group": func(_ *fixture, l *distlock.Locker) (*distlock.Handle, error) {
			g, err := l.AcquireAll(background, []string{"j", "k"})
			return g.Handle("k"), err
		},
		"handed over": func(r *fixture, l *distlock.Locker) (*distlock.Handle, error) {
			first, err := l.Acquire(background, "k")
			require.NoError(r.t, err)
			time.AfterFunc(10*time.Millisecond, func() { _ = first.Release(background) })
			return l.Acquire(background, "k")
		},
		"resumed": func(r *fixture, l *distlock.Locker) (*distlock.Handle, error) {
			exiting := r.locker(unwatched)
			first, err := exiting.Acquire(background, "k")
			require.NoError(r.t, err)
			info, err := first.Detach()
			require.NoError(r.t, err)
			require.NoError(r.t, exiting.Close())
			return l.Resume(background, info)
		},
	}
	configs := map[string]distlock.Config{
		"defaults": {}, "no recovery": unwatched, "guard": {RestartGuard: 30 * time.Second}, "no fencing": {NoFencing: true},
	}
	for kind, get := range kinds {
		for name, cfg := range configs {
			redistest.RunVirtual(t, kind+", "+name, func(t *testing.T) {
				const rivalsTime = 2 * time.Second
				r := newFixture(t, 3)
				time.Sleep(2 * cfg.RestartGuard)
				r.rival(2, rivalsTime, "k", scripts.PermitKey("k", 1))
				h, err := get(r, r.locker(cfg))
				require.NoError(t, err)
				before := h.Info()
				time.Sleep(rivalsTime + 700*time.Millisecond)
				require.Equal(t, before, h.Info(), "the lease is not extended")
				key := scripts.PermitKey("k", h.Permit())
				left := time.Duration(r.servers[2].Do("PTTL", key).(int64)) * time.Millisecond
				require.Greater(t, left, time.Until(h.ValidUntil()))
				require.Less(t, left, 29*time.Second, "the key ends with those on the other nodes")

				r.servers[0].Kill()
				require.NoError(t, h.Extend(background, 0))
				require.NoError(t, h.Release(background))
				require.Zero(t, r.servers[2].Do("EXISTS", key))
			})
		}
	}
}

func TestADetachedLeaseSpreadsUntilItsNextHolderEndsIt(t *testing.T) {
	for name, isReleased := range map[string]bool{"kept": false, "released": true} {
		redistest.RunVirtual(t, name, func(t *testing.T) {
			r := newFixture(t, 3)
			r.rival(2, time.Second, "k")
			h, err := r.locker(unwatched).Acquire(background, "k")
			require.NoError(t, err)
			info, err := h.Detach()
			require.NoError(t, err)
			want := info.Token
			if isReleased {
				resumed, err := r.locker(unwatched).Resume(background, info)
				require.NoError(t, err)
				require.NoError(t, resumed.Release(background))
				want = ""
			}
			time.Sleep(2 * time.Second)
			require.Equal(t, want, r.value(2))
			require.Equal(t, []int{0, 0, 0}, scriptsWithin(10*time.Second, r.servers))
		})
	}
}

func TestALeaseReachesEachOfSeveralNodes(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		r := newFixture(t, 5)
		r.rival(3, 10*time.Millisecond, "k")
		r.rival(4, 300*time.Millisecond, "k")
		h, err := r.locker(unwatched).Acquire(background, "k")
		require.NoError(t, err)
		time.Sleep(time.Second)
		require.Equal(t, []string{h.Token(), h.Token()}, []string{r.value(3), r.value(4)})
	})
}

func TestALeaseReachesANodeThatHasMissedItsGrant(t *testing.T) {
	for name, outage := range map[string]func(*fixture) (end func()){
		"dead": func(r *fixture) func() {
			r.servers[2].Kill()
			return r.servers[2].Restart
		},
		"cut off": func(r *fixture) func() {
			r.proxies[2].HoldAll()
			return func() { r.proxies[2].Heal(); r.proxies[2].Reset() }
		},
		"with dead connections": func(r *fixture) func() {
			r.proxies[2].DropOpen()
			return func() {}
		},
	} {
		redistest.RunVirtual(t, name, func(t *testing.T) {
			r := newFixture(t, 3)
			l := r.locker(unwatched)
			r.warmUp(l)
			end := outage(r)
			h, err := l.Acquire(background, "k")
			require.NoError(t, err)
			time.Sleep(time.Second)
			end()
			time.Sleep(2 * time.Second)
			require.Equal(t, h.Token(), r.value(2))
		})
	}
}

func TestALockThatAllNodesGrantCostsNoFurtherRequest(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		r := newFixture(t, 5)
		l := r.locker(distlock.Config{NoRecovery: true, NodeTimeout: time.Second})
		r.warmUp(l)
		r.proxies[3].Delay(10 * time.Millisecond)
		r.proxies[4].Delay(200 * time.Millisecond)
		time.AfterFunc(time.Second, func() { _, _ = l.Acquire(background, "k") })
		require.Equal(t, []int{1, 1, 1, 1, 1}, scriptsWithin(time.Minute, r.servers))
	})
}

func TestLeasesThatWaitForADeadNodeCostTheOthersNothing(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		const leases = 500
		r := newFixture(t, 3)
		l := r.locker(unwatched)
		r.servers[2].Kill()
		for i := range leases {
			_, err := l.Acquire(background, fmt.Sprint("k", i), distlock.WithTTL(time.Minute))
			require.NoError(t, err)
		}
		require.Equal(t, []int{0, 0}, scriptsWithin(10*time.Second, r.servers[:2]))
		r.servers[2].Restart()
		time.Sleep(3 * time.Second)
		require.Len(t, r.servers[2].Do("KEYS", "k*"), leases)
	})
}

func TestOneLeaseFindsOutForAllWhenAGuardIsOver(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		const leases, guard = 100, 30 * time.Second
		r := newFixture(t, 3)
		time.Sleep(2 * guard)
		r.servers[2].Kill()
		r.servers[2].Restart()
		time.Sleep(guard / 2)
		l := r.locker(distlock.Config{RestartGuard: guard})
		for i := range leases {
			_, err := l.Acquire(background, fmt.Sprint("k", i))
			require.NoError(t, err)
		}
		time.Sleep(time.Second)
		require.Less(t, scriptsWithin(10*time.Second, r.servers)[0], 25)
		require.Empty(t, r.servers[2].Do("KEYS", "k*"))
		time.Sleep(7 * time.Second)
		require.Len(t, r.servers[2].Do("KEYS", "k*"), leases)
	})
}

func TestALockThatWasDeletedDoesNotSpread(t *testing.T) {
	for name, cfg := range map[string]distlock.Config{"defaults": {}, "no recovery": unwatched} {
		redistest.RunVirtual(t, name, func(t *testing.T) {
			r := newFixture(t, 3)
			r.rival(2, time.Second, "k")
			h, err := r.locker(cfg).Acquire(background, "k")
			require.NoError(t, err)
			r.servers[0].Do("DEL", "k")
			time.Sleep(2 * time.Second)
			require.Empty(t, r.value(2))
			require.ErrorIs(t, h.Extend(background, 0), distlock.ErrLost)
		})
	}
}

func TestALeaseStopsSpreadingWhenItEndsOrItsLockerIsClosed(t *testing.T) {
	for name, end := range map[string]func(*distlock.Locker, *distlock.Handle){
		"release":  func(_ *distlock.Locker, h *distlock.Handle) { _ = h.Release(context.Background()) },
		"complete": func(_ *distlock.Locker, h *distlock.Handle) { _ = h.Complete(context.Background(), time.Hour) },
		"expiry":   func(_ *distlock.Locker, h *distlock.Handle) { <-h.Done() },
		"close":    func(l *distlock.Locker, _ *distlock.Handle) { _ = l.Close() },
	} {
		redistest.RunVirtual(t, name, func(t *testing.T) {
			r := newFixture(t, 3)
			r.rival(2, time.Hour, "k")
			l := r.locker(unwatched)
			h, err := l.Acquire(background, "k")
			require.NoError(t, err)
			counts := scriptsWithin(10*time.Second, r.servers)
			require.Equal(t, []int{0, 0}, counts[:2])
			require.InDelta(t, 14, counts[2], 4)
			end(l, h)
			time.Sleep(10 * time.Millisecond)
			require.Equal(t, []int{0, 0, 0}, scriptsWithin(10*time.Second, r.servers))
		})
	}
}
