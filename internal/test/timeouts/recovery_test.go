package timeouts_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"runtime"
	"runtime/pprof"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/owner"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/internal/test/tier"
	"github.com/lilith/distlock/single"
)

// This file has the pause of a server that has restarted, and the restoration of keys.

func restartAll(servers ...*redistest.Server) {
	for _, s := range servers {
		s.Kill()
		s.Restart()
	}
}

func nothing(context.Context) error { return nil }

func TestACallWaitsOutThePauseAndUsesNoRetry(t *testing.T) {
	onOneAndThree(t, func(t *testing.T, servers []*redistest.Server) {
		restartAll(servers...)
		var attempts []error
		trace := &distlock.Trace{Attempt: func(e distlock.Event) { attempts = append(attempts, e.Err) }}
		l := newLocker(t, distlock.Config{TTL: time.Second, Trace: trace}, redistest.Clients(servers)...)
		took := redistest.Took(t, func() { require.NoError(t, second(l.TryDo(background, "k", nothing))) })
		require.InDelta(t, 2*time.Second, took, float64(50*time.Millisecond))
		require.Equal(t, []error{nil}, attempts)

		time.Sleep(time.Second)
		servers[0].Do("FLUSHALL")
		l = newLocker(t, distlock.Config{}, redistest.Clients(servers)...)
		require.Less(t, redistest.Took(t, func() { redistest.Pair(t, l) }), 10*time.Millisecond)
	})
}

func TestOnlyItsDeadlineOrCloseFailsACallInThePause(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		s := redistest.Start(t)
		restartAll(s)
		l := newLocker(t, distlock.Config{}, s.Client())
		ctx, cancel := context.WithTimeout(background, 300*time.Millisecond)
		defer cancel()
		var err error
		require.Equal(t, 300*time.Millisecond, redistest.Took(t, func() { _, err = l.Acquire(ctx, "k") }))
		require.ErrorIs(t, err, distlock.ErrUnavailable)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.ErrorContains(t, err, "Redis has just started, and grants no locks yet")

		time.AfterFunc(100*time.Millisecond, func() { _ = l.Close() })
		require.Equal(t, 100*time.Millisecond, redistest.Took(t, func() { _, err = l.Acquire(background, "k") }))
		require.ErrorIs(t, err, distlock.ErrClosed)
	})
}

// The servers count whole seconds, so the pauses of a new quorum may end a second apart.
func TestACallWaitsForAHungNodeNoLongerThanForAPausedOne(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		servers := redistest.StartN(t, 3)
		restartAll(servers...)
		time.Sleep(time.Second)
		restartAll(servers[1])
		servers[2].Freeze()
		defer servers[2].Thaw()
		time.Sleep(2100 * time.Millisecond)
		l := newLocker(t, distlock.Config{}, redistest.Clients(servers)...)
		require.Less(t, redistest.Took(t, func() { require.NoError(t, second(l.TryDo(background, "k", nothing))) }), 3*time.Second)
	})
}

// The node may be older than the others, and have a lease that they have lost.
func TestANewQuorumWaitsOnceForANodeThatHasNeverAnswered(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		servers := redistest.StartN(t, 3)
		restartAll(servers...)
		time.Sleep(5 * time.Second)
		servers[2].Freeze()
		defer servers[2].Thaw()
		l := newLocker(t, distlock.Config{}, redistest.Clients(servers)...)
		lock := func(key string) time.Duration {
			return redistest.Took(t, func() { require.NoError(t, second(l.Acquire(background, key))) })
		}
		require.Equal(t, 700*time.Millisecond, lock("first"))
		require.Less(t, lock("second"), time.Millisecond)
	})
}

func TestANodeThatIsKnownToHangDoesNotLengthenAPause(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		servers := redistest.StartN(t, 3)
		restartAll(servers...)
		time.Sleep(time.Second)
		restartAll(servers[1])
		servers[2].Freeze()
		defer servers[2].Thaw()
		time.Sleep(2100 * time.Millisecond)
		l := newLocker(t, distlock.Config{}, redistest.Clients(servers)...)
		require.Error(t, second(l.WaitForLock(background, "first", 400*time.Millisecond)))
		require.NoError(t, second(l.WaitForLock(background, "k", time.Second)))
	})
}

// Two of five nodes grant, two pause, and one hangs. While the call waits, its keys keep all others from the lock.
func TestACallWaitsOnlyForThePauseThatCompletesAMajority(t *testing.T) {
	for name, later := range map[string]int{"the shorter pause is reported later": 2, "the longer pause is reported later": 3} {
		redistest.RunVirtual(t, name, func(t *testing.T) {
			servers := redistest.StartN(t, 5)
			restartAll(servers...)
			for _, s := range servers[2:4] {
				time.Sleep(time.Second)
				restartAll(s)
			}
			servers[4].Freeze()
			defer servers[4].Thaw()
			time.Sleep(1100 * time.Millisecond)
			l := newLocker(t, distlock.Config{}, redistest.Clients(servers)...)
			require.Error(t, second(l.WaitForLock(background, "first", 400*time.Millisecond)))
			servers[later].Freeze()
			time.AfterFunc(10*time.Millisecond, servers[later].Thaw)
			took := redistest.Took(t, func() { require.NoError(t, second(l.TryAcquire(background, "k"))) })
			require.Less(t, took, 600*time.Millisecond, "the pauses end after 0.5 s and 1.5 s")
		})
	}
}

// After the shorter pause, the call would only get a split vote, and report a free lock as held.
func TestACallWaitsForAFurtherPauseIfANodeHasAStaleKey(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		servers := redistest.StartN(t, 3)
		restartAll(servers...)
		servers[0].Do("SET", "k", "stale", "PX", 25000)
		time.Sleep(time.Second)
		restartAll(servers[2])
		time.Sleep(1100 * time.Millisecond)
		var clients []redis.UniversalClient
		for i, s := range servers { // The refusal comes first.
			clients = append(clients, redistest.NewLink(t, s.Addr(), time.Duration(i+1)*time.Millisecond).Client())
		}
		require.NoError(t, second(newLocker(t, distlock.Config{}, clients...).TryAcquire(background, "k")))
	})
}

func TestACallDoesNotGiveUpASlowNodeWhenAPauseEnds(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		servers := redistest.StartN(t, 3)
		restartAll(servers...)
		time.Sleep(time.Second)
		restartAll(servers[1])
		time.Sleep(2900 * time.Millisecond)
		servers[2].Freeze()
		time.AfterFunc(time.Second, servers[2].Thaw)
		servers[0].ForgetRequests()
		l := newLocker(t, distlock.Config{NoFencing: true}, redistest.Clients(servers)...)
		require.NoError(t, second(l.TryAcquire(background, "k")))
		require.Equal(t, 1, servers[0].Requests()["evalsha"])
	})
}

func TestACallWaitsForAStalledNodeIfAPausedOneWillNotCount(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		servers := redistest.StartN(t, 3)
		restartAll(servers[1])
		servers[2].Freeze()
		time.AfterFunc(2500*time.Millisecond, servers[2].Thaw)
		l := newLocker(t, distlock.Config{}, redistest.Clients(servers)...)
		require.NoError(t, second(l.TryDo(background, "k", nothing)))
	})
}

func TestACallWhoseTimeEndsJustAfterThePauseBlamesThePause(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		s := redistest.Start(t)
		restartAll(s)
		time.AfterFunc(time.Second, s.Freeze)
		defer s.Thaw()
		ctx, cancel := context.WithTimeout(background, 2030*time.Millisecond)
		defer cancel()
		_, err := newLocker(t, distlock.Config{}, s.Client()).Acquire(ctx, "k")
		require.ErrorIs(t, err, distlock.ErrUnavailable)
		require.ErrorContains(t, err, "Redis has just started")
	})
}

func TestAPausedServerRefusesAHeldLockAtOnce(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		s := redistest.Start(t)
		restartAll(s)
		s.Do("SET", "k", "another", "PX", 60_000)
		l := newLocker(t, distlock.Config{}, s.Client())
		took := redistest.Took(t, func() { require.ErrorIs(t, second(l.TryAcquire(background, "k")), distlock.ErrHeld) })
		require.Less(t, took, 10*time.Millisecond)
	})
}

func TestCallersOfOneKeyKeepTheirRetriesThroughThePause(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		s := redistest.Start(t)
		restartAll(s)
		l := newLocker(t, distlock.Config{TTL: time.Second}, s.Client())
		var callers errgroup.Group
		for range 10 {
			callers.Go(func() error {
				return l.Do(background, "k", func(context.Context) error {
					time.Sleep(10 * time.Millisecond)
					return nil
				})
			})
		}
		require.NoError(t, callers.Wait())
	})
}

func TestARenewedLeaseOutlastsARestartAfterClose(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		s := redistest.Start(t)
		l := newLocker(t, distlock.Config{}, s.Client())
		h, err := l.Acquire(background, "k", distlock.WithAutoExtend())
		require.NoError(t, err)
		require.NoError(t, l.Close())
		time.Sleep(time.Second)
		restartAll(s)
		time.Sleep(600 * time.Millisecond)
		require.Equal(t, h.Token(), s.Do("GET", "k"))
		require.NoError(t, h.Release(background))
	})
}

func TestAShortExtensionDoesNotHideThatASnapshotHasCutTheLease(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		s := redistest.Start(t)
		l := newLocker(t, distlock.Config{}, s.Client())
		h, err := l.Acquire(background, "k")
		require.NoError(t, err)
		require.NoError(t, h.Extend(background, time.Hour))
		time.Sleep(10 * time.Millisecond)
		restartAll(s)
		s.Do("SET", "k", h.Token(), "PX", 30_000)
		_, _ = l.TryAcquire(background, "k") // The Locker learns of the restart before its watch does.
		require.NoError(t, h.Extend(background, time.Second))
		time.Sleep(time.Second)
		require.Greater(t, s.Do("PTTL", "k"), time.Until(h.ValidUntil()).Milliseconds())
	})
}

func TestWithoutTheRecoveryNothingPausesOrComesBack(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		s := redistest.Start(t)
		l := newLocker(t, distlock.Config{NoRecovery: true}, s.Client())
		h, err := l.Acquire(background, "k")
		require.NoError(t, err)
		restartAll(s)
		require.Less(t, redistest.Took(t, func() { require.NoError(t, l.Do(background, "other", nothing)) }), 10*time.Millisecond)
		time.Sleep(5 * time.Second)
		require.ErrorIs(t, h.Release(background), distlock.ErrLost)
		requests := s.Requests()
		require.Equal(t, 3, requests["evalsha"])
		require.Zero(t, requests["lastsave"])
	})
}

func TestWaitersDoNotWakeEachOtherWhileAGrantIsDiscounted(t *testing.T) {
	for name, opts := range map[string][]distlock.Option{"writers": nil, "readers": {distlock.WithShared()}} {
		for state, spoil := range map[string]func(*redistest.Server){
			"dead": (*redistest.Server).Kill, "hung": (*redistest.Server).Freeze,
			"held": func(s *redistest.Server) { s.Do("SET", "k", owner.NewID(true).String(), "PX", 60_000) },
		} {
			redistest.RunVirtual(t, name+", "+state, func(t *testing.T) {
				servers := redistest.StartN(t, 3)
				spoil(servers[0])
				restartAll(servers[1])
				var waiters errgroup.Group
				for range 2 {
					link := redistest.NewLink(t, servers[2].Addr(), 5*time.Millisecond) // Otherwise a loop would stop the time.
					l := newLocker(t, distlock.Config{}, servers[0].Client(), servers[1].Client(), link.Client())
					waiters.Go(func() error { return second(l.WaitForLock(background, "k", 20*time.Second, opts...)) })
				}
				time.Sleep(5 * time.Second)
				servers[2].ForgetRequests()
				time.Sleep(10 * time.Second)
				require.Less(t, servers[2].Requests()["evalsha"], 150)
				require.Error(t, waiters.Wait())
			})
		}
	}
}

func TestANodeGetsTheLocksThatAreGrantedInItsPause(t *testing.T) {
	for _, roundTrip := range []time.Duration{0, 20 * time.Millisecond} {
		redistest.RunVirtual(t, roundTrip.String(), func(t *testing.T) {
			servers := redistest.StartN(t, 3)
			restartAll(servers[0])
			clients := []redis.UniversalClient{
				redistest.NewLink(t, servers[0].Addr(), roundTrip).Client(),
				redistest.NewLink(t, servers[1].Addr(), 10*time.Millisecond).Client(), servers[2].Client(),
			}
			h, err := newLocker(t, distlock.Config{}, clients...).Acquire(background, "k")
			require.NoError(t, err)
			_, err = h.Detach()
			require.NoError(t, err)
			time.Sleep(300 * time.Millisecond)
			require.Equal(t, h.Token(), servers[0].Do("GET", "k"))
		})
	}
}

func TestARestorationBesideAnExtensionGetsTheLongerTerm(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		servers := redistest.StartN(t, 2)
		slow := redistest.NewProxy(t, servers[1].Addr())
		h, err := newLocker(t, distlock.Config{}, servers[0].Client(), slow.Client()).Acquire(background, "k")
		require.NoError(t, err)
		require.NoError(t, h.Extend(background, 0)) // loads the script
		slow.Delay(700 * time.Millisecond)
		time.AfterFunc(10*time.Millisecond, func() { restartAll(servers[0]) })
		require.NoError(t, h.Extend(background, time.Hour))
		slow.Heal()
		time.Sleep(1200 * time.Millisecond)
		require.Greater(t, servers[0].Do("PTTL", "k"), time.Until(h.ValidUntil()).Milliseconds())
	})
}

func TestAHolderWhoseRestoredKeyIsReplacedIsToldAfterThePause(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		s := redistest.Start(t)
		former, err := newLocker(t, distlock.Config{}, s.Client()).Acquire(background, "k")
		require.NoError(t, err)
		s.Do("DEL", "k")
		time.Sleep(200 * time.Millisecond) // The former holder's watch comes first.
		later, err := newLocker(t, distlock.Config{}, s.Client()).Acquire(background, "k")
		require.NoError(t, err)
		restartAll(s)
		time.Sleep(3 * time.Second)
		require.ErrorIs(t, former.Err(), distlock.ErrLost)
		require.NoError(t, later.Release(background))
	})
}

func TestAReleaseAfterARestartDoesNotHideAnotherOwner(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		servers := redistest.StartN(t, 3)
		h, err := newLocker(t, distlock.Config{}, redistest.Clients(servers)...).Acquire(background, "k")
		require.NoError(t, err)
		time.Sleep(10 * time.Millisecond)
		servers[0].Do("SET", "k", "another", "PX", 60_000)
		restartAll(servers[1])
		servers[2].Kill()
		require.ErrorIs(t, h.Release(background), distlock.ErrLost)
	})
}

func TestAHandOverDoesNotTrustARestartedNode(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		servers := redistest.StartN(t, 3)
		restartAll(servers[1])
		time.Sleep(4 * time.Second)
		l := newLocker(t, distlock.Config{}, redistest.Clients(servers)...)
		h, err := l.Acquire(background, "k")
		require.NoError(t, err)
		time.AfterFunc(10*time.Millisecond, func() {
			servers[0].Kill()
			_ = h.Release(background)
		})
		require.ErrorIs(t, second(l.Acquire(background, "k")), distlock.ErrUnavailable)
	})
}

// A snapshot and a start both set LASTSAVE to the present second.
func TestARestartInTheSecondOfASnapshotIsNoticed(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		s := redistest.Start(t)
		s.Do("SAVE")
		h, err := newLocker(t, distlock.Config{}, s.Client()).Acquire(background, "k")
		require.NoError(t, err)
		restartAll(s)
		time.Sleep(time.Second)
		require.Equal(t, h.Token(), s.Do("GET", "k"))
	})
}

func TestMiniredisNeitherPausesNorWarns(t *testing.T) {
	var votes []distlock.Vote
	_, clients := redistest.Minis(t, 1)
	trace := &distlock.Trace{Vote: func(e distlock.Event) { votes = append(votes, e.Vote) }}
	l, err := single.New(clients[0], distlock.Config{Trace: trace})
	require.NoError(t, err)
	defer l.Close()
	require.NoError(t, second(l.TryAcquire(background, "k")))
	require.Len(t, votes, 1)
	require.NoError(t, votes[0].Warning)
}

// A dialErrorHook fails the restorations until a time. A pool of go-redis repeats its latest dial error for up to a second, while
// another pool may reach the server already.
type dialErrorHook struct {
	redistest.IdleHook
	until time.Time
}

func (h dialErrorHook) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		if time.Now().Before(h.until) && strings.Contains(cmd.String(), " "+scripts.Unexpired+" ") {
			return &net.OpError{Op: "dial", Net: "tcp", Err: errors.New("connection refused")}
		}
		return next(ctx, cmd)
	}
}

func TestADenialCountsOnlyOnceTheRestorationHasHadItsTime(t *testing.T) {
	for failsFor, want := range map[time.Duration]error{time.Second: nil, time.Hour: distlock.ErrLost} {
		redistest.RunVirtual(t, failsFor.String(), func(t *testing.T) {
			s := redistest.Start(t)
			client := s.Client()
			client.AddHook(dialErrorHook{until: time.Now().Add(failsFor)})
			h, err := newLocker(t, distlock.Config{NoPipelining: true}, client).Acquire(background, "k")
			require.NoError(t, err)
			restartAll(s)
			require.LessOrEqual(t, redistest.Took(t, func() { err = h.Extend(background, 0) }), 2100*time.Millisecond)
			require.ErrorIs(t, err, want)
			_ = h.Release(background)
		})
	}
}

// A holdUpHook fails the restorations, and passes on the words of the first one.
type holdUpHook struct {
	redistest.IdleHook
	first chan []any
}

func (h holdUpHook) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		if !strings.Contains(cmd.String(), " "+scripts.Unexpired+" ") {
			return next(ctx, cmd)
		}
		select {
		case h.first <- slices.Clone(cmd.Args()):
		default:
		}
		return io.ErrUnexpectedEOF
	}
}

func TestARestorationThatArrivesAfterTheReleaseSetsNothing(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		s, hook := redistest.Start(t), holdUpHook{first: make(chan []any, 1)}
		client := s.Client()
		client.AddHook(hook)
		h, err := newLocker(t, distlock.Config{NoPipelining: true}, client).Acquire(background, "k")
		require.NoError(t, err)
		restartAll(s)
		time.Sleep(700 * time.Millisecond)
		_ = h.Release(background)
		late := <-hook.first
		copy(late, scripts.Restore.EvalOn("k").Command(nil, true)[:2]) // The new server lacks the script.
		s.Do(late...)
		require.Nil(t, s.Do("GET", "k"))
	})
}

func TestOnlyAProcessThatWasKeptAwayPausesAgain(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		s := redistest.Start(t)
		link := redistest.NewProxy(t, s.Addr())
		first, idle := newLocker(t, distlock.Config{}, s.Client()), newLocker(t, distlock.Config{}, s.Client())
		keptAway := newLocker(t, distlock.Config{}, link.Client())
		lock := func(l *distlock.Locker) time.Duration {
			return redistest.Took(t, func() { require.NoError(t, second(l.TryDo(background, "k", nothing))) })
		}
		for _, l := range []*distlock.Locker{first, idle, keptAway} {
			lock(l)
		}
		restartAll(s)
		link.HoldAll()
		time.Sleep(5 * time.Second)
		require.GreaterOrEqual(t, lock(first), 2*time.Second, "nobody has reached the server before")
		require.Less(t, lock(idle), 100*time.Millisecond)

		require.Error(t, second(keptAway.WaitForLock(background, "k", time.Second)))
		link.Heal()
		require.Greater(t, lock(keptAway), time.Second)
	})
}

func TestARenewalThatMeetsARestartTakesTwoRequests(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		s := redistest.Start(t)
		h, err := newLocker(t, distlock.Config{}, s.Client()).Acquire(background, "k")
		require.NoError(t, err)
		restartAll(s)
		s.ForgetRequests()
		require.NoError(t, h.Extend(background, time.Hour))
		require.Greater(t, s.Do("PTTL", "k"), time.Until(h.ValidUntil()).Milliseconds())
		require.Equal(t, 1, h.Info().Extensions)
		require.Equal(t, 3, s.Requests()["evalsha"], "the denial, the question for the epoch, and the restoration")
	})
}

// throttled returns a client for which the server at addr runs so many scripts a second, and a counter of those.
func throttled(t *testing.T, addr string, perSecond int) (*redis.Client, *atomic.Int64) {
	turn, scripts := make(chan struct{}, 1), new(atomic.Int64)
	return redistest.NewClient(t, redistest.NewFilter(t, addr, func(request []string, forward func([]string) string) string {
		if request[0] == "evalsha" {
			turn <- struct{}{}
			time.Sleep(time.Second / time.Duration(perSecond))
			scripts.Add(1)
			<-turn
		}
		return cmp.Or(forward(request), redistest.Break)
	})), scripts
}

// holdMany acquires n leases, one in each interval.
func holdMany(t *testing.T, l *distlock.Locker, n int, interval time.Duration, opts ...distlock.Option) []*distlock.Handle {
	handles := make([]*distlock.Handle, n)
	var calls errgroup.Group
	for i := range handles {
		calls.Go(func() (err error) {
			handles[i], err = l.Acquire(background, fmt.Sprint("job:", i), opts...)
			return err
		})
		time.Sleep(interval)
	}
	require.NoError(t, calls.Wait())
	t.Cleanup(func() {
		for _, h := range handles {
			_, _ = h.Detach()
		}
	})
	return handles
}

func TestAfterAnOutageTheRenewalsRestoreTheirKeys(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		const leases = 40
		s := redistest.Start(t)
		l := newLocker(t, distlock.Config{Trace: new(distlock.Trace)}, s.Client())
		handles := holdMany(t, l, leases, 8*time.Second/leases, distlock.WithAutoExtend())
		s.Kill()
		time.Sleep(12 * time.Second)
		s.Restart()
		s.ForgetRequests()
		time.Sleep(1900 * time.Millisecond)
		for _, h := range handles {
			require.Equal(t, 1, h.Info().Extensions)
			require.Equal(t, h.Token(), s.Do("GET", h.Key()))
		}
		require.Less(t, s.Requests()["evalsha"], 2*leases)
	})
}

func TestARenewalPassesTheRestorationsOfOtherLeases(t *testing.T) {
	tier.Slow(t)
	redistest.Virtual(t, func(t *testing.T) {
		s := redistest.Start(t)
		client, _ := throttled(t, s.Addr(), 1000)
		l := newLocker(t, distlock.Config{}, client)
		holdMany(t, l, 2000, 2*time.Millisecond, distlock.WithTTL(time.Hour))
		h, err := l.Acquire(background, "k")
		require.NoError(t, err)
		restartAll(s)
		time.Sleep(700 * time.Millisecond)
		require.NoError(t, h.Extend(background, 0))
		require.Less(t, len(s.Do("KEYS", "job:*").([]any)), 1900)
	})
}

func TestThousandsOfKeysReturnToADistantServerWithFewGoroutines(t *testing.T) {
	tier.Slow(t)
	redistest.Virtual(t, func(t *testing.T) {
		s := redistest.Start(t)
		l := newLocker(t, distlock.Config{TTL: time.Hour, NoFencing: true}, redistest.NewLink(t, s.Addr(), 90*time.Millisecond).Client())
		handles := holdMany(t, l, 3000, time.Millisecond)
		time.Sleep(time.Second)
		before, most := runtime.NumGoroutine(), 0
		restartAll(s)
		for range 195 {
			time.Sleep(10 * time.Millisecond)
			most = max(most, runtime.NumGoroutine())
		}
		require.Len(t, s.Do("KEYS", "job:*"), len(handles))
		require.Less(t, most-before, 1200)
	})
}

func TestTheNodeThatHasRestartedIsNotFloodedByTheMajority(t *testing.T) {
	tier.Slow(t)
	redistest.Virtual(t, func(t *testing.T) {
		const leases = 1000
		servers := redistest.StartN(t, 3)
		slow, scripts := throttled(t, servers[0].Addr(), 700)
		holdMany(t, newLocker(t, distlock.Config{TTL: time.Hour}, slow, servers[1].Client(), servers[2].Client()), leases, 2*time.Millisecond)
		time.Sleep(time.Second)
		restartAll(servers[0])
		scripts.Store(0)
		time.Sleep(10 * time.Second)
		require.Len(t, servers[0].Do("KEYS", "job:*"), leases)
		require.Less(t, scripts.Load(), int64(3*leases), "a restoration, its check, and the polls")
	})
}

func TestANodeThatHangsDoesNotHoldUpTheRestorationsOnTheOthers(t *testing.T) {
	tier.Slow(t)
	redistest.Virtual(t, func(t *testing.T) {
		const leases = 1600
		servers := redistest.StartN(t, 3)
		hung := redistest.NewFilter(t, servers[0].Addr(), func(request []string, forward func([]string) string) string {
			if slices.Contains(request, scripts.Unexpired) { // a restoration
				return ""
			}
			return cmp.Or(forward(request), redistest.Break)
		})
		l := newLocker(t, distlock.Config{TTL: time.Hour}, redistest.NewClient(t, hung), servers[1].Client(), servers[2].Client())
		holdMany(t, l, leases, time.Millisecond)
		time.Sleep(time.Second)
		restartAll(servers...)
		time.Sleep(1900 * time.Millisecond)
		require.Len(t, servers[1].Do("KEYS", "job:*"), leases)
	})
}

func TestCloseEndsTheRestorationsThatWait(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		s := redistest.Start(t)
		hung := redistest.NewFilter(t, s.Addr(), func(request []string, forward func([]string) string) string {
			if slices.Contains(request, scripts.Unexpired) { // a restoration
				return ""
			}
			return cmp.Or(forward(request), redistest.Break)
		})
		l := newLocker(t, distlock.Config{TTL: time.Hour}, redistest.NewClient(t, hung))
		holdMany(t, l, 800, time.Millisecond)
		restartAll(s)
		time.Sleep(700 * time.Millisecond)
		require.NoError(t, l.Close())
		time.Sleep(2 * time.Second) // for those that are under way
		var stacks strings.Builder
		require.NoError(t, pprof.Lookup("goroutine").WriteTo(&stacks, 1))
		require.NotContains(t, stacks.String(), "takeTurn")
	})
}
