package play

import (
	"context"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/compare"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/internal/test/tier"
	"github.com/lilith/distlock/single"
)

// The comparison accepts whatever the last release does. These limits are documented, or follow from the rules.
func TestFiguresStayWithinTheirLimits(t *testing.T) {
	tier.Slow(t)
	for _, c := range []struct {
		situation string
		figure    compare.Figure
		most      float64
	}{
		{"leader/dropped/3s/all/one/defaults", compare.NextRenewal, 1.3},
		{"permits/dropped/8s/all/three/defaults", compare.NextRenewal, 1.3},
		{"stream/dropped/3s/all/one/idle-connections", compare.NextGrant, 1.3},
		{"exits/dropped/3s/majority/one/idle-connections", compare.NextRenewal, 1.3},
		{"expiries/refused/15s/majority/five-distant/read-timeout", compare.Requests, 2500},
		{"leases/loading/8s/all/three/defaults", compare.NextRenewal, 1.3},
		{"leader/restart/8s/all/one/defaults", compare.LostLeases, 0},
		{"leader/restart/8s/all/one/defaults", compare.NextRenewal, 1.3},
		{"leases/failover/0.7s/all/one/idle-connections", compare.LostLeases, 0},
		{"rare/refused/15s/all/one/defaults", compare.WrongErrors, 1},
		{"exits/refused/3s/all/one/many-retries", compare.Failures, 0},
		{"exits/loading/8s/minority/three/defaults", compare.Close, 0.05},
		{"exits/lagging/8s/minority/three/defaults", compare.Close, 0.05},
		{"exits/restart/0.7s/all/regions/defaults", compare.Orphans, 0},
		{"stream/pause/8s/all/one/two-lockers", compare.OwnCommand, 0.01},
		{"stream/none/3s/all/one-distant/defaults", compare.ErrorReplies, 0},
		{"permits/none/33s/all/one/defaults", compare.Requests, 400},
	} {
		figures := playWith(t, c.situation, nil)
		require.Contains(t, figures, c.figure, c.situation)
		assert.LessOrEqual(t, figures[c.figure], c.most, "%s: %s", c.situation, c.figure)
	}
}

// A lossSwitch replaces the random numbers of a lossy server. Setting it loses the next pipeline.
type lossSwitch struct{ atomic.Bool }

func (s *lossSwitch) Uint64() uint64 {
	if s.Swap(false) {
		return 0
	}
	return 1
}

func TestOneLateAnswerDoesNotDelayTheNextProbeWhileOtherAnswersAreQuick(t *testing.T) {
	figures := playWith(t, "rare/lossy/8s/all/one/defaults", func(w *world) {
		var losesNext lossSwitch
		w.servers[0].random = rand.New(&losesNext)
		p := w.newProcess()
		w.every(50*ms, func(i int) {
			losesNext.Store(i == 22 || i == 52) // The first one's answer comes just before the second.
			p.do(background, ownKey(i), 0)
		})
	})
	require.InDelta(t, 0.4, figures[compare.LongestCall], 0.25, "one or two node timeouts")
}

func TestAnOvertakenAnswerDoesNotDelayTheNextProbeOfALoneCaller(t *testing.T) {
	figures := playWith(t, "rare/lossy/8s/all/one/defaults", func(w *world) {
		var losesNext lossSwitch
		w.servers[0].random = rand.New(&losesNext)
		p := w.newProcess()
		p.do(background, "first", 0)
		for i := range 3 { // Each call begins just after the late answer to the call before it.
			time.Sleep(time.Until(w.begins.Add(time.Duration(i) * (retransmission + 50*ms))))
			losesNext.Store(true)
			p.do(background, ownKey(i), 0)
		}
	})
	require.InDelta(t, 0.2, figures[compare.LongestCall], 0.05, "one node timeout")
}

func TestASlowShardBehindAProxyIsNotTakenForConnectionsThatStall(t *testing.T) {
	const rounds = 6
	var meanCall float64
	for seed := range uint64(rounds) {
		figures := playWith(t, "rare/none/15s/all/one/no-pipelining", func(w *world) {
			w.slowKey = "slow:"
			p, random := w.newProcess(), rand.New(rand.NewPCG(seed, 0))
			for i := range 400 {
				key := ownKey(i)
				if i%4 == 0 {
					key += w.slowKey
				}
				w.running.Go(func() { p.do(background, key, 20*ms) })
				time.Sleep(time.Duration(random.Int64N(int64(50 * ms))))
			}
		})
		meanCall += figures[compare.MeanCall] / rounds
	}
	require.Less(t, meanCall, 1.6, "needless copies take the connections, and double the usual second")
}

var kinds = map[string]distlock.Option{
	"plain": distlock.WithPermits(1), "permit": distlock.WithPermits(2), "reader": distlock.WithShared(),
}

func TestARenewalThatWaitedInAHungServerDoesNotKeepTheLockOfAnExitedProcess(t *testing.T) {
	for name, kind := range kinds {
		playWith(t, "rare/hang/15s/all/three/grace", func(w *world) {
			p := w.newProcess()
			w.running.Go(func() { p.do(background, "job", time.Hour, kind) })
			time.Sleep(time.Until(w.begins.Add(time.Second)))
			p.exit()
			time.Sleep(30*time.Second - w.renewal)
			_, err := w.newProcess().locker().TryAcquire(background, "job")
			assert.NoError(t, err, name)
		})
	}
}

func TestANodeThatHasMissedARenewalAcceptsTheNext(t *testing.T) {
	for name, kind := range kinds {
		figures := playWith(t, "rare/loading/3s/minority/three/defaults", func(w *world) {
			p := w.newProcess()
			time.AfterFunc(time.Until(w.ends), func() { _ = p.clients[1].Close() })
			p.do(background, "job", 2*time.Minute, kind)
		})
		assert.Zero(t, figures[compare.LostLeases], name)
	}
}

func TestAFormerMasterDoesNotEndALease(t *testing.T) {
	for name, kind := range kinds {
		figures := playWith(t, "rare/failover/3s/all/one/idle-connections", func(w *world) {
			p := w.newProcess()
			time.Sleep(time.Until(w.ends.Add(ms)))
			p.do(background, "job", time.Minute, kind)
		})
		assert.EqualValues(t, 1, figures[compare.Successes], name)
	}
}

func TestWaitersDoNotLookLikeAnOwnerWhileAReplicaIsMissing(t *testing.T) {
	for name, kind := range kinds {
		figures := playWith(t, "rare/lagging/33s/all/one/defaults", func(w *world) {
			time.Sleep(time.Until(w.begins))
			for _, p := range w.threeProcesses() {
				w.running.Go(func() { p.do(background, "job", 0, kind, distlock.WithWait(time.Minute)) })
				time.Sleep(700 * ms)
			}
			time.Sleep(10 * time.Second) // each has met the fault once
			for l := w.newProcess().locker(); time.Until(w.ends) > time.Second; time.Sleep(300 * ms) {
				assert.False(t, must(l.IsLocked(background, "job")), name)
			}
		})
		assert.EqualValues(t, 3, figures[compare.Successes], name)
	}
}

func TestCloseDoesNotWaitForAReadThatADeadConnectionHasSwallowed(t *testing.T) {
	playWith(t, "rare/dropped/0.7s/minority/three/defaults", func(w *world) {
		p := w.newProcess()
		p.do(background, "first", 0)
		time.Sleep(time.Until(w.ends))
		for range 3 { // The other nodes decide, so nobody looks after the request on the first node's dead connection.
			must(p.locker().IsLocked(background, "job"))
			time.Sleep(250 * ms)
		}
		assert.Less(t, redistest.Took(t, func() { assert.NoError(t, p.locker().Close()) }), 10*ms)
	})
}

func TestCloseWaitsForALateReleaseAlthoughALaterRequestHasItsAnswer(t *testing.T) {
	playWith(t, "rare/lossy/8s/minority/three/defaults", func(w *world) {
		var losesNext lossSwitch
		w.servers[0].random = rand.New(&losesNext)
		p := w.newProcess()
		time.Sleep(time.Until(w.begins))
		h := must(p.locker().Acquire(background, "job"))
		time.Sleep(100 * ms)
		losesNext.Store(true)
		assert.NoError(t, h.Release(background))
		time.Sleep(250 * ms)
		must(p.locker().IsLocked(background, "other"))
		time.Sleep(10 * ms)
		p.exit()
		for _, key := range w.servers[0].keys() {
			assert.NotEqual(t, "job", key.Name)
		}
	})
}

func TestAReleaseKeepsItsBoundBehindAnother(t *testing.T) {
	playWith(t, "rare/hang/15s/all/one/defaults", func(w *world) {
		h := must(w.newProcess().locker().Acquire(background, "job"))
		time.Sleep(time.Until(w.begins))
		for _, limit := range []time.Duration{time.Hour, time.Hour, 100 * ms} {
			w.running.Go(func() {
				ctx, cancel := context.WithTimeout(background, limit)
				defer cancel()
				took := redistest.Took(t, func() { assert.ErrorIs(t, h.Release(ctx), distlock.ErrUnavailable) })
				assert.Less(t, took, min(limit, 5*time.Second)+800*ms)
			})
			time.Sleep(time.Second)
		}
	})
}

func TestALateGrantOutlastsTheLossOfANodeThatHasGranted(t *testing.T) {
	figures := playWith(t, "rare/hang/3s/all/regions/defaults", func(w *world) {
		p := w.newProcess()
		p.do(background, "first", time.Second)
		time.AfterFunc(time.Until(w.ends.Add(5*ms)), func() { _ = p.clients[0].Close() })
		time.Sleep(time.Until(w.begins))
		p.do(background, "job", 0, distlock.WithWait(0))
	})
	require.Zero(t, figures[compare.Failures])
}

func TestAShortLeaseOutlastsDeadConnectionsInBothPools(t *testing.T) {
	figures := playWith(t, "rare/dropped/3s/all/three/short-ttl", func(w *world) {
		w.setting.idle = 8
		w.newProcess().do(background, "job", 20*time.Second)
	})
	require.Zero(t, figures[compare.LostLeases])
}

func TestASingleTrySucceedsOnceTheReplicaIsBack(t *testing.T) {
	for name, kind := range kinds {
		figures := playWith(t, "rare/lagging/8s/all/one/defaults", func(w *world) {
			p := w.newProcess()
			for _, at := range []time.Time{w.begins, w.ends} {
				time.Sleep(time.Until(at))
				p.do(background, "job", 0, kind, distlock.WithWait(0))
			}
		})
		assert.EqualValues(t, 1, figures[compare.Successes], name)
	}
}

func TestAShortDeadlineBlamesAReplicaThatIsKnownToBeMissing(t *testing.T) {
	playWith(t, "rare/lagging/15s/all/one/defaults", func(w *world) {
		w.roundTrips = []time.Duration{100 * ms}
		p := w.newProcess()
		time.Sleep(time.Until(w.begins))
		p.do(background, "job", 0, distlock.WithWait(0))
		time.Sleep(time.Second)
		ctx, cancel := context.WithTimeout(background, 50*ms)
		defer cancel()
		_, err := p.locker().TryAcquire(ctx, "job")
		assert.ErrorIs(t, err, distlock.ErrUnavailable)
	})
}

func TestANodeWhoseReplicaIsBackDecidesASplitVote(t *testing.T) {
	playWith(t, "rare/lagging/8s/minority/three/defaults", func(w *world) {
		w.roundTrips = []time.Duration{30 * ms, near, near}
		p := w.newProcess()
		for _, at := range []time.Time{time.Now(), w.begins.Add(ms)} {
			time.Sleep(time.Until(at))
			p.do(background, "first", 0)
		}
		time.Sleep(time.Until(w.ends.Add(time.Second)))
		p.lockers = append(p.lockers, must(single.New(p.clients[1], distlock.Config{})))
		must(p.lockers[1].TryAcquire(background, "job"))
		_, err := p.lockers[0].TryAcquire(background, "job")
		assert.NoError(t, err)
	})
}
