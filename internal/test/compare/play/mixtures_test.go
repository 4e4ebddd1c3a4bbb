package play

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/compare"
	"github.com/lilith/distlock/internal/test/tier"
)

// assertNone plays each situation, and asserts that the figure is 0.
func assertNone(t *testing.T, figure compare.Figure, program func(*world), situations ...string) {
	t.Helper()
	for _, situation := range situations {
		assert.Zero(t, playWith(t, situation, program)[figure], "%s: %s", situation, figure)
	}
}

func TestNeitherHurriedCallsNorASuddenDelayCostALease(t *testing.T) {
	tier.Slow(t)
	assertNone(t, compare.LostLeases, nil,
		"hurried/jump-0.2s/8s/all/one/defaults", "hurried/jump-0.9s/8s/all/one/idle-connections",
		"shards/late-replica/8s/all/one/defaults")
}

func TestLeasesThatCannotBeSavedCostNoOthers(t *testing.T) {
	const short = 50
	figures := playWith(t, "rare/jump-0.9s/8s/all/one/idle-connections", func(w *world) {
		p := w.newProcess()
		w.running.Go(func() { service{leases: short, ttl: 2500 * ms}.playIn(p) })
		service{leases: 300, ttl: 5 * time.Second}.playIn(p)
	})
	assert.LessOrEqual(t, figures[compare.LostLeases], float64(short))
}

func TestPatientCallsOnDeadConnectionsCostNoLease(t *testing.T) {
	for _, idle := range []int{6, 20} {
		assertNone(t, compare.LostLeases, func(w *world) {
			w.setting.idle = idle
			patientCallsBesideShortLeases(w)
		}, "patient/forgotten/15s/all/one/long-timeouts")
	}
}

func TestCallsGoOnAfterAGatewayForgetsFullPools(t *testing.T) {
	figures := playWith(t, "orders/forgotten/8s/all/one/full-pools", nil)
	assert.Zero(t, figures[compare.LostLeases])
	assert.Less(t, figures[compare.Failures], 10.0)
}

func TestDeadConnectionsThatFillTheShareDoNotCostALongReadTimeout(t *testing.T) {
	const situation = "leases/dropped/0.7s/all/one/full-pools"
	assertNone(t, compare.LostLeases, func(w *world) {
		p := w.newProcess()
		time.Sleep(time.Until(w.begins.Add(ms - 2*time.Second))) // so that its renewal is due in the outage
		p.do(background, "job", 10*time.Second, distlock.WithTTL(6*time.Second))
	}, situation)
	assertNone(t, compare.Failures, nil, situation)
}

func TestConfirmedCallsGoOnAfterAnOutageHasFilledTheShare(t *testing.T) {
	assertNone(t, compare.Failures, func(w *world) {
		w.setting.MinReplicas = 1
		service{leases: 30, ttl: 9 * time.Second, rate: 30, group: 1, deadline: 4500 * ms}.play(w)
	}, "rare/dropped/0.7s/all/one/full-pools", "rare/dropped/3s/all/one/full-pools")
}

func TestADistantMasterIsFoundAfterAnOutageHasFilledTheShare(t *testing.T) {
	assertNone(t, compare.LostLeases, func(w *world) {
		w.newProcess().do(background, "job", time.Minute)
	}, "rare/dropped/8s/all/one-far/full-pools")
}

func TestProbesBeyondTheShareLeaveConnectionsToTheProgramsReads(t *testing.T) {
	assert.Less(t, playWith(t, "stream/pause/15s/all/one/full-pools", nil)[compare.OwnCommand], 0.01)
}

func TestUnpipelinedRenewalsKeepUpWithAReplicaThatLags(t *testing.T) {
	assertNone(t, compare.LostLeases, service{leases: 21, ttl: 6 * time.Second}.play, "rare/late-replica/15s/all/one/no-pipelining")
}

func TestFollowersAreServedAfterAPauseOrAFailedHandOver(t *testing.T) {
	assertNone(t, compare.Failures, nil, "followers/pause/8s/all/one/defaults", "followers/hang/8s/all/three/defaults")
	assert.Less(t, playWith(t, "followers/moving/8s/all/one/slow-retries", nil)[compare.LongestCall], 0.2)
}

func TestAReleasePassesABatchThatBeganDuringTheWork(t *testing.T) {
	for _, situation := range []string{"overtaken/slow/33s/all/one/defaults", "overtaken/slow/33s/all/three/defaults"} {
		assert.Less(t, playWith(t, situation, nil)[compare.AfterWork], 2.0, situation)
	}
}

func TestAProcessThatExitsInAStallLeavesNoLock(t *testing.T) {
	assertNone(t, compare.Orphans, nil, "shutdowns/hang/8s/all/one/idle-connections", "shutdowns/hang/8s/all/three/idle-connections")
	assertNone(t, compare.Orphans, func(w *world) { shutDown(w, "job", 30, 2*time.Second) }, "shutdowns/hang/8s/all/one/full-pools")
}

func TestAHungServerGetsNoMoreReleasesThanTheWindow(t *testing.T) {
	playWith(t, "batch/hang/3s/all/one/full-pools", func(w *world) {
		l, handles := w.newProcess().locker(), make([]*distlock.Handle, 300)
		for i := range handles { // one after the other, so that the window stays at 128
			handles[i] = must(l.Acquire(background, ownKey(i)))
		}
		time.Sleep(time.Until(w.begins.Add(ms)))
		before := w.add(compare.Requests, 0)
		for _, h := range handles {
			w.running.Go(func() { _ = h.Release(background) })
		}
		time.Sleep(2 * time.Second)
		assert.LessOrEqual(t, w.add(compare.Requests, 0)-before, 128.0+23, "the window, and a probe on each connection")
	})
}

func TestReleasesInAnOutageLeaveMostOfThePoolToTheProgram(t *testing.T) {
	playWith(t, "rare/dropped/3s/all/one/defaults", func(w *world) {
		p := w.newProcess()
		for range 20 { // fills only the main pool
			w.running.Go(func() { p.clients[0].Ping(background) })
		}
		for i := range 30 {
			h := must(p.locker().Acquire(background, ownKey(i)))
			w.running.Go(func() {
				time.Sleep(time.Until(w.begins.Add(ms + time.Duration(i)*50*ms)))
				_ = h.Release(background)
			})
		}
		time.Sleep(time.Until(w.begins.Add(1500 * ms)))
		assert.GreaterOrEqual(t, int(p.clients[0].PoolStats().IdleConns), 12, "of 20")
	})
}

func TestCloseFindsAServerThatComesBackInTime(t *testing.T) {
	assertNone(t, compare.Orphans, func(w *world) {
		stops := w.ends.Add(-1500 * ms)
		p := w.newProcess()
		defer p.exit()
		for range 20 { // fills only the main pool
			w.running.Go(func() { p.clients[0].Ping(background) })
		}
		for i := range 25 {
			ctx, stop := context.WithDeadline(background, stops.Add(time.Duration(i)*20*ms))
			w.running.Go(func() {
				defer stop()
				_ = p.work(ctx, ownKey(i), time.Hour, distlock.WithTTL(5*time.Minute))
			})
			time.Sleep(10 * ms)
		}
		time.Sleep(time.Until(stops.Add(500 * ms)))
	}, "rare/dropped/3s/all/one/defaults")
}

func TestAProcessThatExitsInAStallRecordsItsSuccess(t *testing.T) {
	playWith(t, "rare/hang/8s/all/one/idle-connections", func(w *world) {
		p := w.newProcess()
		ctx, stop := context.WithDeadline(background, w.begins.Add(500*ms))
		defer stop()
		must(p.locker().Once(ctx, "first", time.Hour, workFor(0)))
		_, _ = p.locker().Once(ctx, "job", time.Hour, func(ctx context.Context) error {
			time.Sleep(time.Until(w.begins.Add(ms)))
			_, _ = p.locker().IsLocked(ctx, "other")
			return nil
		}, distlock.WithTTL(5*time.Minute))
		p.exit()
		time.Sleep(time.Until(w.ends.Add(time.Second)))
		assert.True(t, must(w.newProcess().locker().Inspect(background, "job")).Completed)
	})
}

// The nodes notify only other processes, so the process that has run the job must wake its own waiters.
func TestWaitersOfOnceLearnOfASuccessInTheirProcessAtOnce(t *testing.T) {
	figures := playWith(t, "rare/none/3s/all/one/defaults", func(w *world) {
		w.setting.RetryDelay, w.setting.MaxRetryDelay = time.Minute, time.Minute
		l := w.newProcess().locker()
		for range 5 {
			w.running.Go(func() {
				w.call(func() error { _, err := l.Once(background, "report", time.Hour, workFor(time.Second)); return err })
			})
		}
	})
	assert.EqualValues(t, 5, figures[compare.Successes])
	assert.Less(t, figures[compare.LongestCall], 1.1)
}
