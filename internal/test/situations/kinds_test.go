//go:build integration

package situations_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/single"
)

// severalHolders are the options with which a key has more than one holder.
var severalHolders = map[string]distlock.Option{"reader": distlock.WithShared(), "permit": distlock.WithPermits(2)}

// The commands are those of redsync, which this module does not depend on.
func TestALibraryThatUsesSetNXIsAWriterToReaders(t *testing.T) {
	t.Parallel()
	const unlock = `if redis.call("GET", KEYS[1]) == ARGV[1] then return redis.call("DEL", KEYS[1]) end return 0`
	onOneAndThree(t, func(t *testing.T, servers []*redistest.Server) {
		l := newLocker(t, patientConfig(), redistest.Clients(servers)...)
		lock := func() bool {
			granted := 0
			for _, s := range servers {
				if s.Do("SET", "doc", "foreign", "NX", "PX", 3_600_000) != nil {
					granted++
				}
			}
			if granted > len(servers)/2 {
				return true
			}
			for _, s := range servers {
				_ = s.Try("EVAL", unlock, 1, "doc", "foreign") // WRONGTYPE where readers are; redsync ignores it
			}
			return false
		}
		shared := distlock.WithShared()
		for _, h := range []*distlock.Handle{mustLock(t, l, "doc", shared), mustLock(t, l, "doc", shared)} {
			require.False(t, lock())
			require.NoError(t, h.Extend(background, 0))
			require.NoError(t, h.Release(background))
		}
		await(t, "the writer gets the key", lock)
		require.ErrorIs(t, second(l.TryAcquire(background, "doc", distlock.WithShared())), distlock.ErrHeld)
	})
}

// onMajorities returns a Locker for each pair of three servers. It cannot reach the other server.
func onMajorities(t *testing.T, servers []*redistest.Server) (lockers []*distlock.Locker) {
	for missing := range servers {
		unreachable := redis.NewClient(&redis.Options{Addr: redistest.ClosedAddr(t), MaxRetries: -1, DialerRetries: 1})
		t.Cleanup(func() { _ = unreachable.Close() })
		clients := redistest.Clients(servers)
		clients[missing] = unreachable
		lockers = append(lockers, newLocker(t, patientConfig(), clients...))
	}
	return lockers
}

// Each node sees only two of the three callers, so one that counted holders would admit them all.
func TestCallersOnDifferentMajoritiesGetTwoOfTwoPermits(t *testing.T) {
	t.Parallel()
	lockers, two := onMajorities(t, redistest.StartN(t, 3)), distlock.WithPermits(2)
	t.Run("in turn", func(t *testing.T) {
		for first := range lockers {
			key := fmt.Sprint("in turn ", first)
			a, err := lockers[first].TryAcquire(background, key, two)
			require.NoError(t, err)
			b, err := lockers[(first+1)%3].TryAcquire(background, key, two)
			require.NoError(t, err)
			require.ElementsMatch(t, []int{0, 1}, []int{a.Permit(), b.Permit()})
			last := lockers[(first+2)%3]
			require.ErrorIs(t, second(last.TryAcquire(background, key, two)), distlock.ErrHeld)
			require.NoError(t, b.Release(background))
			require.Equal(t, b.Permit(), mustLock(t, last, key, two).Permit())
		}
	})
	t.Run("at once", func(t *testing.T) {
		for round := range 5 {
			key := fmt.Sprint("at once ", round)
			granted := make(chan *distlock.Handle, len(lockers))
			var callers sync.WaitGroup
			for _, l := range lockers {
				callers.Go(func() {
					h, err := l.WaitForLock(background, key, testTimeout, two)
					if err != nil {
						t.Error(err)
					}
					granted <- h
				})
			}
			a, b := <-granted, <-granted
			require.NotContains(t, []*distlock.Handle{a, b}, (*distlock.Handle)(nil))
			require.ElementsMatch(t, []int{0, 1}, []int{a.Permit(), b.Permit()})
			for _, l := range lockers {
				require.ErrorIs(t, second(l.TryAcquire(background, key, two)), distlock.ErrHeld)
			}
			require.Empty(t, granted, "a third holder")
			require.NoError(t, a.Release(background))
			callers.Wait()
			require.False(t, t.Failed())
			require.Equal(t, a.Permit(), (<-granted).Permit())
		}
	})
}

func TestReadersOnDifferentMajoritiesExcludeAWriterOnAny(t *testing.T) {
	t.Parallel()
	servers := redistest.StartN(t, 3)
	lockers, whole := onMajorities(t, servers), newLocker(t, patientConfig(), redistest.Clients(servers)...)
	var readers []*distlock.Handle
	for _, l := range lockers {
		h, err := l.TryAcquire(background, "doc", distlock.WithShared())
		require.NoError(t, err)
		readers = append(readers, h)
	}
	for i, h := range readers {
		status, err := whole.Inspect(background, "doc")
		require.NoError(t, err)
		require.True(t, status.Locked)
		require.Equal(t, len(readers)-i, status.Readers)
		for _, writer := range append(slices.Clone(lockers), whole) {
			require.ErrorIs(t, second(writer.TryAcquire(background, "doc")), distlock.ErrHeld)
		}
		require.NoError(t, h.Release(background))
	}
	mustLock(t, lockers[0], "doc")
	for _, reader := range lockers {
		require.ErrorIs(t, second(reader.TryAcquire(background, "doc", distlock.WithShared())), distlock.ErrHeld)
	}
}

// leaseKinds use each kind of lease on key, with two Lockers. They call midway while they hold a lease.
var leaseKinds = map[string]func(t *testing.T, l, other *distlock.Locker, key string, midway func()){
	"permits": func(t *testing.T, l, other *distlock.Locker, key string, midway func()) {
		three := distlock.WithPermits(3)
		a, b := mustLock(t, l, key, three), mustLock(t, l, key, three)
		midway()
		c, err := other.TryAcquire(background, key, three)
		require.NoError(t, err)
		require.ElementsMatch(t, []int{0, 1, 2}, []int{a.Permit(), b.Permit(), c.Permit()})
		require.ErrorIs(t, second(other.TryAcquire(background, key, three)), distlock.ErrHeld)
		for _, h := range []*distlock.Handle{a, b} {
			require.NoError(t, h.Extend(background, 2*time.Hour))
			require.NoError(t, h.Release(background))
			next := mustLock(t, other, key, three)
			require.Equal(t, h.Permit(), next.Permit())
			require.Greater(t, next.FencingToken(), h.FencingToken())
		}
	},
	"readers": func(t *testing.T, l, other *distlock.Locker, key string, midway func()) {
		a := mustLock(t, l, key, distlock.WithShared())
		midway()
		b, err := other.TryAcquire(background, key, distlock.WithShared())
		require.NoError(t, err)
		for i, h := range []*distlock.Handle{a, b} {
			status, err := other.Inspect(background, key)
			require.NoError(t, err)
			require.Equal(t, 2-i, status.Readers)
			require.ErrorIs(t, second(other.TryAcquire(background, key)), distlock.ErrHeld)
			require.NoError(t, h.Extend(background, 2*time.Hour))
			require.NoError(t, h.Release(background))
		}
		writer := mustLock(t, other, key)
		require.ErrorIs(t, second(l.TryAcquire(background, key, distlock.WithShared())), distlock.ErrHeld)
		require.NoError(t, writer.Release(background))
		mustLock(t, l, key, distlock.WithShared())
	},
	"a lease that moves": func(t *testing.T, l, other *distlock.Locker, key string, midway func()) {
		info, err := mustLock(t, l, key).Detach()
		require.NoError(t, err)
		midway()
		h, err := other.Resume(background, info)
		require.NoError(t, err)
		require.ErrorIs(t, second(l.TryAcquire(background, key)), distlock.ErrHeld)
		require.NoError(t, h.Release(background))
		require.ErrorIs(t, second(l.Resume(background, info)), distlock.ErrLost)
		require.Greater(t, mustLock(t, l, key).FencingToken(), info.FencingToken)
	},
}

func TestEachKindOfLeaseWorksOnACluster(t *testing.T) {
	t.Parallel()
	client := redistest.StartCluster(t, 2, 0).Client(t)
	for name, use := range leaseKinds {
		t.Run(name, func(t *testing.T) {
			l, other := newLocker(t, patientConfig(), client), newLocker(t, patientConfig(), client)
			for _, key := range []string{name, "{tag}" + name, "a}brace " + name, "{}" + name} {
				use(t, l, other, key, func() {})
			}
		})
	}
}

func TestEachKindOfLeaseWorksWhileItsSlotMoves(t *testing.T) {
	t.Parallel()
	cluster := redistest.StartCluster(t, 1, 1)
	client := cluster.Client(t)
	for name, use := range leaseKinds {
		for _, moved := range []string{"nothing", "the lock", "all but the lock", "everything"} {
			key := name + ", " + moved + " moved"
			t.Run(key, func(t *testing.T) {
				l, other := newLocker(t, patientConfig(), client), newLocker(t, patientConfig(), client)
				var move *redistest.SlotMove
				use(t, l, other, key, func() {
					move = cluster.StartMove(key, cluster.Nodes[0], cluster.Nodes[1])
					for _, k := range move.Keys() {
						if moved == "everything" || k == key && moved == "the lock" || k != key && moved == "all but the lock" {
							move.MoveKeys(k)
						}
					}
				})
				move.Finish()
				require.ErrorIs(t, second(other.TryAcquire(background, key)), distlock.ErrHeld,
					"the last lease outlives the move")
			})
		}
	}
}

func TestEachKindOfLeaseHeedsMinReplicas(t *testing.T) {
	inParallel(t, []string{"plain", "redlock", "Cluster"}, func(t *testing.T, kind string) {
		d := startDeployment(t, kind, true)
		cfg := replicatedConfig(testTimeout)
		l, other := d.locker(t, cfg, clientOptions{}), d.locker(t, cfg, clientOptions{})
		for name, use := range leaseKinds {
			use(t, l, other, name, func() {})
		}

		hasty := d.locker(t, replicatedConfig(200*time.Millisecond), clientOptions{})
		info, err := mustLock(t, l, "detached").Detach()
		require.NoError(t, err)
		calls := map[string]func() error{"resume": func() error { return second(hasty.Resume(background, info)) }}
		for name, option := range severalHolders {
			mustLock(t, l, "joined by a "+name, option)
			h := mustLock(t, hasty, "extended by a "+name, option)
			calls["first "+name] = func() error { return second(hasty.TryAcquire(background, name, option)) }
			calls["second "+name] = func() error { return second(hasty.TryAcquire(background, "joined by a "+name, option)) }
			calls["extension of a "+name] = func() error { return h.Extend(background, 2*time.Hour) }
		}
		thaw := freeze(t, d.replicas...)
		for name, call := range calls {
			require.ErrorIs(t, call(), distlock.ErrUnavailable, name)
		}
		thaw()
		for name, call := range calls {
			await(t, name, func() bool { return call() == nil })
		}
	})
}

func TestAFreshNodeAbstainsForReadersAndPermits(t *testing.T) {
	t.Parallel()
	onOneAndThree(t, func(t *testing.T, servers []*redistest.Server) {
		cfg := patientConfig()
		unguarded := newLocker(t, cfg, redistest.Clients(servers)...)
		cfg.RestartGuard = cfg.TTL
		l := newLocker(t, cfg, redistest.Clients(servers)...)
		for name, option := range severalHolders {
			for range 2 { // as the first holder and as the second
				_, err := l.TryAcquire(background, name, option)
				require.ErrorIs(t, err, distlock.ErrUnavailable, name)
				failed, _ := errors.AsType[*distlock.AcquisitionError](err)
				abstained := func(v distlock.Vote) bool { return v.Outcome == distlock.Abstained }
				require.True(t, slices.ContainsFunc(failed.Votes, abstained), err)
				mustLock(t, unguarded, name, option)
			}
		}
	})
}

func TestANodeGrantsReadersAndPermitsAfterItsRestartGuard(t *testing.T) {
	t.Parallel()
	cfg := distlock.Config{TTL: 3 * time.Second, RestartGuard: 3 * time.Second, NodeTimeout: 2 * time.Second}
	l := newLocker(t, cfg, redistest.Start(t).Client())
	for name, option := range severalHolders {
		mustLock(t, l, name, option)
	}
}

func TestCheckAdvisesOfThePermissionsOfReadersAndList(t *testing.T) {
	server := redistest.Start(t)
	for command, problem := range map[string]string{"zscore": "shared leases fail", "scan": "locks cannot be listed"} {
		server.Do("ACL", "SETUSER", command, "on", ">pw", "~*", "&*", "+@all", "-"+command)
		client := redis.NewClient(&redis.Options{Addr: server.Addr(), Username: command, Password: "pw"})
		t.Cleanup(func() { _ = client.Close() })
		l, err := single.New(client, distlock.Config{NodeTimeout: 5 * time.Second})
		require.NoError(t, err)
		t.Cleanup(func() { redistest.Close(t, l) })
		findings, err := l.Check(t.Context())
		require.NoError(t, err)
		i := slices.IndexFunc(findings, func(f distlock.Finding) bool { return strings.HasPrefix(f.Problem, problem) })
		require.GreaterOrEqual(t, i, 0, "%v", findings)
		require.Equal(t, distlock.Advice, findings[i].Severity)
		require.Contains(t, findings[i].Remedy, "+"+command)
	}
}

// Once could not read a record of success with a token of another form, and would fail until it expires.
func TestALeaseOfAnotherLibraryIsNotCompleted(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	server.Do("SET", "job", "c2VjcmV0Cg==", "PX", 3_600_000)
	l := newLocker(t, patientConfig(), server.Client())
	h, err := l.Resume(background, distlock.Info{Key: "job", Token: "c2VjcmV0Cg=="})
	require.NoError(t, err)
	completed := h.Complete(background, time.Hour)
	require.NoError(t, h.Release(background))
	server.Do("DEL", "job")

	ran, err := l.Once(background, "job", time.Hour, func(context.Context) error { return nil })
	require.NoError(t, err)
	require.True(t, ran)
	require.ErrorIs(t, completed, errors.ErrUnsupported)
}
