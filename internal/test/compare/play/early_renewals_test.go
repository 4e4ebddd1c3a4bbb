package play

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/compare"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/internal/test/tier"
)

const often = 250 * ms

// watch acquires leases with frequent renewals, which are evenly spread. It returns when the trouble begins, and their
// usual renewals are then eight seconds away.
func (p *process) watch(t *testing.T, leases int) []*distlock.Handle {
	p.do(background, "first", 0)
	time.Sleep(time.Until(p.w.begins.Add(-2 * time.Second)))
	handles := make([]*distlock.Handle, leases)
	var calls sync.WaitGroup
	for i := range handles {
		calls.Go(func() {
			var err error
			handles[i], err = p.locker().Acquire(background, fmt.Sprint("shard:", i), distlock.WithRenewEvery(often))
			assert.NoError(t, err)
		})
		time.Sleep(often / time.Duration(leases))
	}
	calls.Wait()
	time.Sleep(time.Until(p.w.begins))
	return handles
}

func releaseAll(t *testing.T, handles []*distlock.Handle) {
	var releases sync.WaitGroup
	for _, h := range handles {
		releases.Go(func() { assert.NoError(t, h.Release(background)) })
	}
	releases.Wait()
}

// Many circuit breakers open after more than five failures in a row.
func TestEarlyRenewalsCauseFewFailuresInARestartHoweverManyLeasesThereAre(t *testing.T) {
	tier.Slow(t)
	for _, situation := range []string{
		"rare/refused/3s/all/one/defaults", "rare/refused/3s/all/one/no-pipelining", "rare/refused/3s/all/one-far/defaults",
		"rare/refused/3s/minority/three/defaults",
	} {
		for _, leases := range []int{1, 10, 100} {
			figures := playWith(t, situation, func(w *world) {
				handles := w.newProcess().watch(t, leases)
				time.Sleep(time.Until(w.ends.Add(2 * time.Second)))
				releaseAll(t, handles)
			})
			assert.LessOrEqual(t, figures[compare.ClientFailures], 5.0, "%s, %d leases", situation, leases)
		}
	}
}

func TestEarlyRenewalsLeaveTheProgramConnectionsAfterAnOutageOfTheNetwork(t *testing.T) {
	tier.Slow(t)
	for _, length := range []string{"3s", "8s"} {
		for _, idle := range []int{0, 20} {
			for _, leases := range []int{1, 100} {
				playWith(t, "rare/dropped/"+length+"/all/one/no-pipelining", func(w *world) {
					w.setting.readTimeout, w.setting.idle = time.Minute, idle
					p := w.newProcess()
					handles := p.watch(t, leases)
					time.Sleep(time.Until(w.ends.Add(3 * time.Second)))
					stats := p.clients[0].PoolStats()
					assert.LessOrEqual(t, int(stats.TotalConns-stats.IdleConns), 14, "the quota, and one that works")
					time.Sleep(30 * time.Second)
					releaseAll(t, handles)
				})
			}
		}
	}
}

func TestALostKeyIsNoticedWithinTwoSecondsOfTheEndOfAnOutage(t *testing.T) {
	tier.Slow(t)
	for _, trouble := range []string{refused, restart, hang, pause, dropped} {
		for _, rest := range []string{"one/defaults", "one/no-pipelining", "one/full-pools", "three/defaults"} {
			for _, length := range []string{"0.7s", "3s", "8s", "15s"} {
				situation := "rare/" + trouble + "/" + length + "/all/" + rest
				playWith(t, situation, func(w *world) {
					w.setting.NoRecovery = trouble == restart // Otherwise the keys come back.
					handles := w.newProcess().watch(t, 10)
					time.Sleep(time.Until(w.ends.Add(-ms)))
					w.evict(handles)
					took := redistest.Took(t, func() {
						for _, h := range handles {
							<-h.Done()
						}
					})
					limit := 2 * time.Second
					if trouble == dropped && length == "15s" && w.setting.NoPipelining {
						limit = 4 * time.Second // The usual renewals have become due, and have used up the connections.
					}
					assert.Less(t, took, limit, situation)
				})
			}
		}
	}
}

// evict deletes the keys of the leases on all nodes.
func (w *world) evict(handles []*distlock.Handle) {
	for _, s := range w.servers {
		s.mu.Lock()
		for _, h := range handles {
			s.node.Evict(nodeTime(), h.Key())
		}
		s.mu.Unlock()
	}
}

// The calls keep the slow node so busy that no early renewal gets a turn there.
func TestASlowMinorityKeepsTheKeyOfALeaseWithEarlyRenewals(t *testing.T) {
	tier.Slow(t)
	playWith(t, "rare/slow/33s/minority/three/short-ttl", func(w *world) {
		p := w.newProcess()
		handles := p.watch(t, 1)
		for i := 0; time.Since(w.begins) < 15*time.Second; i++ {
			w.running.Go(func() { p.do(background, ownKey(i), 0) })
			time.Sleep(20 * ms)
			hasKey := false
			for _, key := range w.servers[0].keys() {
				hasKey = hasKey || key.Name == handles[0].Key()
			}
			if !assert.True(t, hasKey, "after %v", time.Since(w.begins)) {
				break
			}
		}
		releaseAll(t, handles)
	})
}

// In lasting overload, each early renewal waits until the usual one is due.
func TestAnEarlyRenewalThatGetsNoTurnIsNoFailure(t *testing.T) {
	tier.Slow(t)
	playWith(t, "rare/slow/15s/all/one/short-ttl", func(w *world) {
		w.scriptTime = 5 * ms
		w.setting.Trace.Extended = func(e distlock.Event) { assert.NoError(t, e.Err) }
		p := w.newProcess()
		handles := p.watch(t, 10)
		for i := 0; time.Until(w.ends) > 0; i++ {
			w.running.Go(func() { callsOf("", time.Second)(p, i, workFor(0)) })
			time.Sleep(4 * ms)
		}
		releaseAll(t, handles)
	})
}

func TestCallsToADistantServerDoNotWaitForEarlyRenewals(t *testing.T) {
	playWith(t, "rare/none/3s/all/one-far/idle-connections", func(w *world) {
		p := w.newProcess()
		handles := p.watch(t, 100)
		for i := range 10 {
			assert.LessOrEqual(t, redistest.Took(t, func() { p.do(background, ownKey(i), 0) }), 310*ms, "two round trips")
			time.Sleep(37 * ms)
		}
		releaseAll(t, handles)
	})
}

func TestCloseWaitsForNoAutomaticRenewal(t *testing.T) {
	for name, c := range map[string]struct {
		situation string
		option    distlock.Option
		replicas  int
	}{
		"early ones":          {"rare/none/3s/all/one-far/defaults", distlock.WithRenewEvery(often), 0},
		"usual ones":          {"rare/none/3s/all/one-far/defaults", distlock.WithTTL(3 * time.Second), 0},
		"their confirmations": {"rare/none/3s/all/one-far/defaults", distlock.WithRenewEvery(often), 1},
		"a distant minority":  {"rare/none/3s/all/one-distant/defaults", distlock.WithRenewEvery(often), 0},
	} {
		playWith(t, c.situation, func(w *world) {
			w.setting.MinReplicas = c.replicas
			l := w.newProcess().locker()
			ctx, stop := context.WithCancel(background)
			defer stop()
			for i := range 24 {
				w.running.Go(func() { _ = l.Do(ctx, ownKey(i), workFor(time.Hour), c.option) })
				time.Sleep(47 * ms)
			}
			time.Sleep(5 * time.Second)
			assert.Less(t, redistest.Took(t, func() { assert.NoError(t, l.Close(), name) }), 10*ms, name)
		})
	}
}

// A completion ranks as a renewal, but the job would run again without it.
func TestCloseWaitsForACompletionBesideRenewals(t *testing.T) {
	playWith(t, "rare/none/3s/all/one-far/idle-connections", func(w *world) {
		p := w.newProcess()
		defer releaseAll(t, p.watch(t, 10))
		_, err := p.locker().Once(background, "job", time.Hour, func(context.Context) error {
			w.running.Go(func() {
				time.Sleep(ms)
				assert.Greater(t, redistest.Took(t, func() { assert.NoError(t, p.locker().Close()) }), 140*ms)
			})
			return nil
		})
		assert.NoError(t, err)
	})
}
