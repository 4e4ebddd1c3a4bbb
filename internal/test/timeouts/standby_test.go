package timeouts_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/health"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/test/redistest"
)

// This file has what a Locker does with a holder or a success that it has seen, once Redis has lost the key.

func onAll(servers []*redistest.Server, command ...any) {
	for _, s := range servers {
		s.Do(command...)
	}
}

// onAllAfter calls onAll after d. The test waits for that, because a waiter may get the lock before the last server has the command.
func onAllAfter(t *testing.T, d time.Duration, servers []*redistest.Server, command ...any) {
	done := make(chan struct{})
	time.AfterFunc(d, func() { defer close(done); onAll(servers, command...) })
	t.Cleanup(func() { <-done })
}

// holdUnwatched returns a lease whose holder notices nothing, as one that hangs or is cut off.
func holdUnwatched(t *testing.T, servers []*redistest.Server, ttl time.Duration) *distlock.Handle {
	h, err := newLocker(t, distlock.Config{NoRecovery: true}, redistest.Clients(servers)...).Acquire(background, "k", distlock.WithTTL(ttl))
	require.NoError(t, err)
	return h
}

func TestWhenAWaiterTakesOverALockThatIsGone(t *testing.T) {
	const event, ttl, poll = 3 * time.Second, 20 * time.Second, 2 * time.Second
	for name, c := range map[string]struct {
		happen           func([]*redistest.Server, *distlock.Handle)
		earliest, latest time.Duration
	}{
		"a flush":   {func(s []*redistest.Server, _ *distlock.Handle) { onAll(s, "FLUSHALL") }, ttl, event + ttl + 2*poll},
		"a restart": {func(s []*redistest.Server, _ *distlock.Handle) { restartAll(s...) }, ttl, event + ttl + 2*poll},
		"a flush, and then a release": {func(s []*redistest.Server, h *distlock.Handle) {
			onAll(s, "FLUSHALL")
			time.Sleep(5 * time.Second)
			_ = h.Release(background)
		}, event + 5*time.Second, event + 5*time.Second + poll},
		"a release": {func(_ []*redistest.Server, h *distlock.Handle) { _ = h.Release(background) }, event, event + 100*time.Millisecond},
		"a DEL":     {func(s []*redistest.Server, _ *distlock.Handle) { onAll(s, "DEL", "k") }, event, event + poll},
		"an expiry": {func([]*redistest.Server, *distlock.Handle) {}, ttl, ttl + 100*time.Millisecond},
		"an eviction of the counter, and later a DEL": {func(s []*redistest.Server, _ *distlock.Handle) {
			onAll(s, "DEL", scripts.FenceKey("k"))
			time.Sleep(poll)
			onAll(s, "DEL", "k")
		}, event + poll, event + 2*poll},
	} {
		t.Run(name, func(t *testing.T) {
			onOneAndThree(t, func(t *testing.T, servers []*redistest.Server) {
				h, began := holdUnwatched(t, servers, ttl), time.Now()
				time.AfterFunc(event, func() { c.happen(servers, h) })
				waiter := newLocker(t, distlock.Config{Trace: new(distlock.Trace)}, redistest.Clients(servers)...)
				require.NoError(t, second(waiter.WaitForLock(background, "k", time.Minute)))
				require.WithinRange(t, time.Now(), began.Add(c.earliest-10*time.Millisecond), began.Add(c.latest))
			})
		})
	}
}

func TestTheWaitersOfAProcessSayWhyTheyDoNotTakeALostLock(t *testing.T) {
	onOneAndThree(t, func(t *testing.T, servers []*redistest.Server) {
		h := holdUnwatched(t, servers, time.Minute)
		warnings := make(chan error, 100)
		trace := &distlock.Trace{Warning: func(e distlock.Event) { warnings <- e.Err }}
		l, results := newLocker(t, distlock.Config{Trace: trace}, redistest.Clients(servers)...), make(chan error)
		for _, wait := range []time.Duration{5 * time.Second, 4 * time.Second, 8 * time.Second} { // a head, a follower and the next head
			go func() { results <- second(l.Acquire(background, "k", distlock.WithWait(wait))) }()
			time.Sleep(time.Second)
		}
		onAll(servers, "FLUSHALL")
		servers[0].ForgetRequests()
		for range 3 {
			err := <-results
			require.ErrorIs(t, err, distlock.ErrHeld)
			require.ErrorContains(t, err, "Redis has lost the key, but its holder may still be working")
			require.ErrorContains(t, err, h.Token())
		}
		require.Less(t, servers[0].Requests()["evalsha"], 100)
		require.Len(t, warnings, 1)
		require.ErrorIs(t, <-warnings, health.ErrKeyLost)
		require.NoError(t, second(l.TryAcquire(background, "k")), "a call that arrives anew has seen nothing")
	})
}

// Each standby learns only the counters of its two nearest nodes.
func TestTheStandbysOfAQuorumDoNotHideALossFromEachOther(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		servers, results := redistest.StartN(t, 3), make(chan error)
		holdUnwatched(t, servers, time.Minute)
		for far := range servers {
			clients := redistest.Clients(servers)
			clients[far] = redistest.NewLink(t, servers[far].Addr(), 10*time.Millisecond).Client()
			l := newLocker(t, distlock.Config{Trace: new(distlock.Trace)}, clients...)
			go func() { results <- second(l.WaitForLock(background, "k", 30*time.Second)) }()
		}
		time.Sleep(5 * time.Second)
		onAll(servers, "FLUSHALL")
		for range servers {
			require.ErrorIs(t, <-results, distlock.ErrHeld)
		}
	})
}

func TestALossOnAMinorityNeitherWarnsNorDelaysAWaiter(t *testing.T) {
	for lost := range 3 {
		redistest.RunVirtual(t, fmt.Sprint("node ", lost), func(t *testing.T) {
			servers := redistest.StartN(t, 3)
			h, began := holdUnwatched(t, servers, time.Minute), time.Now()
			time.AfterFunc(3*time.Second, func() { servers[lost].Do("FLUSHALL") })
			time.AfterFunc(20*time.Second, func() { _ = h.Release(background) })
			trace := &distlock.Trace{Warning: func(e distlock.Event) { t.Error(e.Err) }}
			l := newLocker(t, distlock.Config{Trace: trace, MaxRetryDelay: 5 * time.Second}, redistest.Clients(servers)...)
			require.NoError(t, second(l.WaitForLock(background, "k", time.Minute)))
			require.Less(t, time.Since(began), 20100*time.Millisecond)
		})
	}
}

func TestAStandbyThatWasCutOffAllowsForTheRenewalsThatItHasMissed(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		const ttl = 30 * time.Second
		s := redistest.Start(t)
		h, route := holdUnwatched(t, []*redistest.Server{s}, ttl), redistest.NewProxy(t, s.Addr())
		time.AfterFunc(3*time.Second, route.HoldAll)
		time.AfterFunc(20*time.Second, func() {
			_ = h.Extend(background, ttl)
			restartAll(s)
			route.Heal()
			route.Reset()
		})
		l := newLocker(t, distlock.Config{Trace: new(distlock.Trace)}, route.Client())
		require.NoError(t, second(l.WaitForLock(background, "k", 2*ttl)))
		require.False(t, h.IsHeld())
	})
}

func TestTheWaiterOfABusyKeyDoesNotSitOutALease(t *testing.T) {
	onOneAndThree(t, func(t *testing.T, servers []*redistest.Server) {
		holdUnwatched(t, servers, time.Minute)
		onAllAfter(t, 200*time.Millisecond, servers, "FLUSHALL")
		pollsOften := distlock.Config{RetryDelay: 20 * time.Millisecond, MaxRetryDelay: 20 * time.Millisecond, NoWakeups: true}
		require.NoError(t, second(newLocker(t, pollsOften, redistest.Clients(servers)...).WaitForLock(background, "k", 3*time.Second)))
	})
}

func TestAWaiterForgetsAHolderThatHasASuccessor(t *testing.T) {
	onOneAndThree(t, func(t *testing.T, servers []*redistest.Server) {
		holdUnwatched(t, servers, time.Minute)
		onAllAfter(t, 3*time.Second, servers, "SET", "k", "another library", "PX", 60_000)
		onAllAfter(t, 6*time.Second, servers, "FLUSHALL")
		require.NoError(t, second(newLocker(t, distlock.Config{}, redistest.Clients(servers)...).WaitForLock(background, "k", 9*time.Second)))
	})
}

func TestARunThatHasLostItsLeaseDoesNotEraseTheMemoryOfAnotherSuccess(t *testing.T) {
	for name, rest := range map[string]time.Duration{"its completion finds the loss": 0, "a renewal finds it": time.Minute} {
		t.Run(name, func(t *testing.T) {
			onOneAndThree(t, func(t *testing.T, servers []*redistest.Server) {
				l := newLocker(t, distlock.Config{}, redistest.Clients(servers)...)
				require.ErrorIs(t, second(l.Once(background, "job", time.Hour, func(context.Context) error {
					onAll(servers, "DEL", "job")
					defer time.Sleep(rest)
					return second(l.Once(background, "job", time.Hour, nothing))
				})), distlock.ErrLost)
				time.Sleep(time.Minute)
				restartAll(servers...)
				ran, err := l.Once(background, "job", time.Hour, nothing)
				require.NoError(t, err)
				require.False(t, ran)
			})
		})
	}
}

func TestADeletedRecordOfALongerPeriodStaysDeleted(t *testing.T) {
	onOneAndThree(t, func(t *testing.T, servers []*redistest.Server) {
		process := func() *distlock.Locker { return newLocker(t, distlock.Config{}, redistest.Clients(servers)...) }
		require.NoError(t, second(process().Once(background, "job", 24*time.Hour, nothing)))
		l := process()
		for _, isDeleted := range []bool{false, true} {
			time.Sleep(time.Minute)
			ran, err := l.Once(background, "job", time.Hour, nothing)
			require.NoError(t, err)
			require.Equal(t, isDeleted, ran)
			restartWithoutRecord(servers)
		}
	})
}

// restartWithoutRecord restarts the servers with the trace of the success of "job", as after a DEL of its record.
func restartWithoutRecord(servers []*redistest.Server) {
	for _, s := range servers {
		success := scripts.SuccessKey("job")
		value, left := s.Do("GET", success), s.Do("PTTL", success)
		restartAll(s)
		s.Do("SET", success, value, "PX", left)
	}
}

func TestWhenAJobThatIsKnownToBeDoneRunsAgain(t *testing.T) {
	restart := func(s []*redistest.Server) { restartAll(s...) }
	for name, c := range map[string]struct {
		happen func([]*redistest.Server)
		runs   bool
	}{
		"a restart":                      {restart, false},
		"a restart some hours later":     {func(s []*redistest.Server) { time.Sleep(5 * time.Hour); restart(s) }, false},
		"a restart after the period":     {func(s []*redistest.Server) { time.Sleep(24 * time.Hour); restart(s) }, true},
		"a DEL":                          {func(s []*redistest.Server) { onAll(s, "DEL", "job") }, true},
		"a flush, as between some tests": {func(s []*redistest.Server) { onAll(s, "FLUSHALL") }, true},
		"a restart that was hours ago, and so looks like a DEL": {func(s []*redistest.Server) {
			restart(s) // Nothing tells any more what they have loaded.
			time.Sleep(3 * time.Hour)
		}, true},
		"a DEL and a restart with data": {restartWithoutRecord, true},
	} {
		for _, hasRunIt := range []bool{true, false} {
			t.Run(fmt.Sprint(name, ", own success ", hasRunIt), func(t *testing.T) {
				onOneAndThree(t, func(t *testing.T, servers []*redistest.Server) {
					process := func() *distlock.Locker { return newLocker(t, distlock.Config{}, redistest.Clients(servers)...) }
					runs := func(l *distlock.Locker) bool {
						ran, err := l.Once(background, "job", 24*time.Hour, nothing)
						require.NoError(t, err)
						time.Sleep(time.Second)
						return ran
					}
					l := process()
					if !hasRunIt {
						runs(process())
					}
					require.Equal(t, hasRunIt, runs(l))
					c.happen(servers)
					require.Equal(t, c.runs, runs(l))
					require.False(t, runs(process()), "the record is back")
					onAll(servers, "DEL", "job")
					require.True(t, runs(l))
				})
			})
		}
	}
}

func TestTheSuccessOfOneTenantSkipsNoJobOfAnother(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		s := redistest.Start(t)
		client := s.Client()
		client.AddHook(&prefixHook{prefix: tenantOf})
		l := newLocker(t, distlock.Config{}, client)
		for _, tenant := range []string{"a:", "b:"} {
			ran, err := l.Once(of(tenant), "job", time.Hour, nothing)
			require.NoError(t, err)
			require.True(t, ran, tenant)
			restartAll(s)
		}
	})
}

func TestAJobThatHasFailedIsNotRemembered(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		s, failure := redistest.Start(t), errors.New("the job has failed")
		l := newLocker(t, distlock.Config{}, s.Client())
		for range 2 {
			_, err := l.Once(background, "job", time.Hour, func(context.Context) error { return failure })
			require.ErrorIs(t, err, failure)
			restartAll(s)
		}
	})
}
