package quorum_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/retry"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/internal/test/tier"
)

// lastMasters has what may have happened to the last node.
var lastMasters = map[string]func(r *fixture){
	"healthy": func(*fixture) {},
	"dead":    func(r *fixture) { r.servers[len(r.servers)-1].Kill() },
	"hung":    func(r *fixture) { r.freeze(len(r.servers) - 1) },
}

// regionalLockers returns a Locker beside each node. The other nodes are a round trip away.
func (r *fixture) regionalLockers(roundTrip time.Duration) (lockers []*distlock.Locker) {
	for region := range r.servers {
		clients := make([]redis.UniversalClient, len(r.servers))
		for i, s := range r.servers {
			if clients[i] = s.Client(); i != region {
				clients[i] = redistest.NewLink(r.t, s.Addr(), roundTrip).Client()
			}
		}
		l := newLocker(r.t, clients, distlock.Config{})
		r.warmUp(l)
		lockers = append(lockers, l)
	}
	return lockers
}

// tryTogether has all lockers call TryDo at one moment, and counts the results that are no errors.
func tryTogether(lockers []*distlock.Locker, key string, opts ...distlock.Option) (runs, skips int64) {
	var ran, skipped atomic.Int64
	var all sync.WaitGroup
	for _, l := range lockers {
		all.Go(func() {
			hasRun, err := l.TryDo(background, key, func(context.Context) error {
				time.Sleep(2 * time.Second)
				return nil
			}, opts...)
			if hasRun {
				ran.Add(1)
			} else if err == nil {
				skipped.Add(1)
			}
		})
	}
	all.Wait()
	return ran.Load(), skipped.Load()
}

func TestRegionsThatStartTogetherSkipAJobOnlyIfOneRunsIt(t *testing.T) {
	tier.Heavy(t)
	rounds := tier.Size(4, 20)
	for _, nodes := range []int{3, 5} {
		for name, fault := range lastMasters {
			for _, roundTrip := range []time.Duration{2 * time.Millisecond, 100 * time.Millisecond} {
				redistest.RunVirtual(t, fmt.Sprintf("%d nodes %v apart, the last %s", nodes, roundTrip, name), func(t *testing.T) {
					r := newFixture(t, nodes)
					lockers := r.regionalLockers(roundTrip)
					fault(r)
					var served, failed int64
					for round := range rounds {
						runs, skips := tryTogether(lockers, fmt.Sprint("job:", round))
						assert.False(t, runs == 0 && skips > 0, "round %d: %d calls skipped a job that none ran", round, skips)
						served, failed = served+runs, failed+int64(nodes)-runs-skips
					}
					t.Logf("%d runs and %d failed calls in %d rounds", served, failed, rounds)
					if name == "healthy" && roundTrip < 10*time.Millisecond {
						assert.Positive(t, served)
					}
				})
			}
		}
	}
}

// A rival has the key on the first node, with a new token every so often, and the last node is dead or hung.
func TestTryDoFailsIfOnlyRivalsSplitTheVote(t *testing.T) {
	tier.Heavy(t)
	modes := map[string][]distlock.Option{
		"a writer": nil, "a reader": {distlock.WithShared()}, "a permit": {distlock.WithPermits(2)},
		"a wait": {distlock.WithWait(time.Second)},
	}
	for mode, opts := range modes {
		for _, master := range []string{"dead", "hung"} {
			redistest.RunVirtual(t, mode+", "+master, func(t *testing.T) {
				r := newFixture(t, 3)
				l := r.locker(distlock.Config{})
				for _, s := range r.servers {
					s.Do("SET", scripts.PermitKey("k", 1), "owner", "PX", time.Hour.Milliseconds())
				}
				lastMasters[master](r)
				var rival sync.WaitGroup
				defer rival.Wait()
				r.servers[0].Do("SET", "k", "rival", "PX", time.Hour.Milliseconds())
				rival.Go(func() {
					for attempt := range 100 {
						time.Sleep(50 * time.Millisecond)
						r.servers[0].Do("SET", "k", attempt, "PX", time.Hour.Milliseconds())
					}
				})
				ran, err := l.TryDo(background, "k", noWork, opts...)
				require.False(t, ran)
				require.ErrorContains(t, err, "the vote stayed split")
			})
		}
	}
}

// The first two replies decide the attempt, but only the last one shows the owner.
func TestTryDoAwaitsTheReplyThatShowsAnOwner(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		const roundTrip = 30 * time.Millisecond
		r := newFixture(t, 3)
		clients := redistest.Clients(r.servers)
		clients[1] = redistest.NewLink(t, r.servers[1].Addr(), roundTrip).Client()
		clients[2] = redistest.NewLink(t, r.servers[2].Addr(), roundTrip+5*time.Millisecond).Client()
		l := newLocker(t, clients, distlock.Config{})
		r.warmUp(l)
		time.Sleep(time.Second) // for the node that was not awaited
		for i, token := range []string{"rival", "owner", "owner"} {
			r.servers[i].Do("SET", "k", token, "PX", time.Hour.Milliseconds())
		}
		took := redistest.Took(t, func() {
			ran, err := l.TryDo(background, "k", noWork)
			require.NoError(t, err)
			require.False(t, ran)
		})
		require.Less(t, took, 2*roundTrip)
	})
}

// Two rivals have a node each, and give it up when their wait for the hung third node ends.
func TestTryDoOutlastsRivalsThatWaitForAHungMaster(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		r := newFixture(t, 3)
		l := r.locker(distlock.Config{})
		r.warmUp(l)
		r.freeze(2)
		for i, s := range r.servers[:2] {
			s.Do("SET", "k", i, "PX", retry.LongestWait(200*time.Millisecond).Milliseconds())
		}
		ran, err := l.TryDo(background, "k", noWork)
		require.NoError(t, err)
		require.True(t, ran)
	})
}

// Both nodes that answer refuse, for rivals that are gone a moment later.
func TestTryDoDoesNotWaitForAMasterThatIsKnownToHang(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		const roundTrip = 100 * time.Millisecond
		r := newFixture(t, 3)
		clients := redistest.Clients(r.servers)
		for i, s := range r.servers[:2] {
			clients[i] = redistest.NewLink(t, s.Addr(), roundTrip).Client()
		}
		l := newLocker(t, clients, distlock.Config{})
		r.warmUp(l)
		r.freeze(2)
		for i := range 20 {
			require.NoError(t, l.Do(background, fmt.Sprint("first:", i), noWork))
		}
		for i := range 20 {
			key := fmt.Sprint("job:", i)
			for rival, s := range r.servers[:2] {
				s.Do("SET", key, rival, "PX", roundTrip.Milliseconds())
			}
			ctx, cancel := context.WithTimeout(background, 5*roundTrip)
			ran, err := l.TryDo(ctx, key, noWork)
			cancel()
			require.NoError(t, err)
			require.True(t, ran)
		}
	})
}

// The owners have the smallest majority, and one of its nodes fails.
func TestTryDoSkipsForOwnersBesideAFailedMaster(t *testing.T) {
	tier.Heavy(t)
	permits, shared := []distlock.Option{distlock.WithPermits(2)}, []distlock.Option{distlock.WithShared()}
	for kind, c := range map[string]struct {
		owners       int
		held, wanted []distlock.Option
		wait         time.Duration
	}{
		"a writer": {1, nil, nil, 0}, "permits": {2, permits, permits, 0}, "readers": {2, shared, nil, 0},
		"a writer before a reader": {1, nil, shared, 0},
		"a wait":                   {1, nil, []distlock.Option{distlock.WithWait(time.Second)}, time.Second},
	} {
		for _, nodes := range []int{3, 5} {
			for _, master := range []string{"dead", "hung"} {
				redistest.RunVirtual(t, fmt.Sprintf("%s on %d nodes, %s", kind, nodes, master), func(t *testing.T) {
					r := newFixture(t, nodes)
					for range c.owners {
						_, err := r.locker(distlock.Config{}).TryAcquire(background, "k", c.held...)
						require.NoError(t, err)
						time.Sleep(time.Second) // for the nodes that were not awaited
					}
					for _, s := range r.servers[:nodes/2] {
						s.Do("FLUSHALL")
					}
					lastMasters[master](r)
					l := r.locker(distlock.Config{})
					for _, callers := range []int{1, 3} {
						var all sync.WaitGroup
						for range callers {
							all.Go(func() {
								ran, err := l.TryDo(background, "k", noWork, c.wanted...)
								assert.False(t, ran)
								assert.NoError(t, err)
							})
						}
						// A token must stay for four node timeouts, and the last attempt takes less than one.
						require.LessOrEqual(t, redistest.Took(t, all.Wait), c.wait+time.Second)
					}
				})
			}
		}
	}
}

// besideAHiddenOwner returns a Locker that sees the owner of "k" on only the second node. The third is dead.
func besideAHiddenOwner(t *testing.T) (*fixture, *distlock.Locker) {
	r := newFixture(t, 3)
	_, err := r.locker(distlock.Config{}).TryAcquire(background, "k")
	require.NoError(t, err)
	time.Sleep(time.Second) // for the node that was not awaited
	r.servers[0].Do("FLUSHALL")
	r.servers[2].Kill()
	l := r.locker(distlock.Config{})
	_, err = l.TryDo(background, "k", noWork) // Later calls know of the dead node.
	require.NoError(t, err)
	return r, l
}

func TestACrowdOfCallsSkipsForAnOwnerBesideADeadMaster(t *testing.T) {
	tier.Heavy(t)
	for wait, limit := range map[time.Duration]time.Duration{
		0: 1500 * time.Millisecond, 300 * time.Millisecond: 1800 * time.Millisecond,
		2 * time.Second: 2500 * time.Millisecond, // The head has found the owner for all.
	} {
		redistest.RunVirtual(t, wait.String(), func(t *testing.T) {
			_, l := besideAHiddenOwner(t)
			began := time.Now()
			_, skips := tryTogether(slices.Repeat([]*distlock.Locker{l}, 20), "k", distlock.WithWait(wait))
			require.EqualValues(t, 20, skips)
			require.Less(t, time.Since(began), limit)
		})
	}
}

func TestACallThatWatchesAnOwnerDelaysNoOtherCall(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		r, l := besideAHiddenOwner(t)
		var watcher sync.WaitGroup
		defer watcher.Wait()
		watcher.Go(func() { _, _ = l.TryDo(background, "k", noWork) })
		time.Sleep(450 * time.Millisecond)
		r.servers[1].Do("DEL", "k")
		ctx, cancel := context.WithTimeout(background, 50*time.Millisecond)
		defer cancel()
		_, err := l.TryAcquire(ctx, "k")
		require.NoError(t, err)
	})
}

func TestACallTakesOverTheWatchOfACallThatIsCancelled(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		_, l := besideAHiddenOwner(t)
		var watcher sync.WaitGroup
		defer watcher.Wait()
		began := time.Now()
		cancelled, cancel := context.WithCancel(background)
		defer time.AfterFunc(780*time.Millisecond, cancel).Stop()
		watcher.Go(func() { _, _ = l.TryDo(cancelled, "k", noWork) })
		time.Sleep(50 * time.Millisecond)
		ctx, cancel := context.WithTimeout(background, 1300*time.Millisecond)
		defer cancel()
		ran, err := l.TryDo(ctx, "k", noWork)
		require.NoError(t, err)
		require.False(t, ran)
		require.Less(t, time.Since(began), 950*time.Millisecond, "the token has shown its owner after 0.8 s")
	})
}

func TestTryDoDoesNotWaitForAProofThatItsDeadlineRulesOut(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		_, l := besideAHiddenOwner(t)
		ctx, cancel := context.WithTimeout(background, 500*time.Millisecond)
		defer cancel()
		_, err := l.TryDo(ctx, "k", noWork)
		require.ErrorContains(t, err, "the vote stayed split")
		require.NoError(t, ctx.Err())
	})
}
