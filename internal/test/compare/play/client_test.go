package play

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/compare"
	"github.com/lilith/distlock/internal/test/redistest"
)

// These tests watch the program's client. Each stall ends within its ReadTimeout, so the program's own commands would
// not fail.

// callsAndAShortLease makes all rounds of probes due: the lease would end in the stall.
func callsAndAShortLease(w *world) {
	service{leases: 3, ttl: 3 * time.Second, rate: 20, group: 1, deadline: time.Minute}.play(w)
}

func TestAStallCausesFewFailuresInTheProgramsClient(t *testing.T) {
	for _, c := range []struct {
		situation   string
		readTimeout time.Duration
	}{
		{"rare/hang/3s/all/one/full-pools", 5 * time.Second},
		{"rare/hang/3s/all/one/defaults", 5 * time.Second},
		{"rare/hang/8s/all/one/full-pools", 30 * time.Second},
		{"rare/hang/15s/all/one-far/full-pools", 30 * time.Second},
		{"rare/hang/15s/all/one/full-pools", -1},
	} {
		for _, replicas := range []int{0, 1} {
			figures := playWith(t, c.situation, func(w *world) {
				w.setting.readTimeout, w.setting.MinReplicas = c.readTimeout, replicas
				callsAndAShortLease(w)
			})
			assert.LessOrEqual(t, figures[compare.ClientFailures], 2.0, "one to make room in each pool: %v, %d replicas", c, replicas)
		}
	}
}

// In a pause of writes, the server answers the login of a new connection, but not its probe.
func TestAPauseOfADistantServerLeavesTheProgramItsIdleConnections(t *testing.T) {
	playWith(t, "rare/pause/8s/all/one-far/full-pools", func(w *world) {
		p := w.newProcess()
		p.do(background, "first", 0)
		time.Sleep(time.Until(w.begins.Add(ms)))
		for i := range 20 {
			w.running.Go(func() { p.do(background, ownKey(i), 0) })
			time.Sleep(100 * ms)
		}
		time.Sleep(time.Until(w.ends.Add(-ms)))
		assert.LessOrEqual(t, w.add(compare.ClientFailures, 0), 2.0, "one to make room in each pool")
	})
}

// occupyAllButOneConnection takes connections of the main pool until free is called, as blocking commands do.
func (p *process) occupyAllButOneConnection() (free func()) {
	conns := make([]*redis.Conn, 19)
	for i := range conns {
		conns[i] = p.clients[0].(*redis.Client).Conn()
		conns[i].Ping(background)
	}
	return func() {
		for _, conn := range conns {
			_ = conn.Close()
		}
	}
}

func TestAProbeLeavesTheLastConnectionToTheProgram(t *testing.T) {
	figures := playWith(t, "rare/pause/8s/all/one/full-pools", func(w *world) {
		p := w.newProcess()
		defer p.occupyAllButOneConnection()()
		w.running.Go(func() { service{rate: 20, group: 1, deadline: time.Minute}.playIn(p) })
		for time.Sleep(time.Until(w.begins)); time.Until(w.ends) > 0; time.Sleep(30 * ms) {
			began := time.Now()
			p.clients[0].Get(background, "price")
			w.longest(compare.OwnCommand, time.Since(began))
		}
	})
	assert.Less(t, figures[compare.OwnCommand], 0.01)
}

func TestWithoutAPoolForPipelinesProbesLeaveTheProgramItsIdleConnections(t *testing.T) {
	for _, idle := range []int{8, 20} {
		figures := playWith(t, "rare/pause/8s/all/one/no-pipelining", func(w *world) {
			w.setting.idle = idle
			p := w.newProcess()
			time.Sleep(time.Until(w.begins.Add(ms)))
			w.running.Go(func() { p.do(background, "order", 0) })
			for ; time.Until(w.ends) > 0; time.Sleep(30 * ms) {
				w.longest(compare.OwnCommand, redistest.Took(t, func() { p.clients[0].Get(background, "price") }))
			}
		})
		assert.Less(t, figures[compare.OwnCommand], 0.01, "%d idle connections", idle)
		assert.LessOrEqual(t, figures[compare.ClientFailures], 5.0,
			"one probe of each round times out, not one for each of %d connections", idle)
	}
}

// One connection is dead, and the others work. No new one can be made, as while the DNS is down.
func TestWithoutAPoolForPipelinesAnIdleConnectionReplacesADeadOne(t *testing.T) {
	playWith(t, "rare/none/3s/all/one/no-pipelining", func(w *world) {
		w.setting.idle, w.setting.readTimeout = 8, 30*time.Second
		p := w.newProcess()
		p.do(background, "first", 0)
		p.clients[0].AddHook(new(oneDeadAndNoNew))
		assert.Less(t, redistest.Took(t, func() { p.do(background, "order", 0) }), time.Second)
	})
}

// oneDeadAndNoNew is a hook that keeps back the first reply for ten seconds, and fails each dial.
type oneDeadAndNoNew struct {
	redistest.IdleHook
	commands atomic.Int64
}

func (h *oneDeadAndNoNew) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		if h.commands.Add(1) == 1 {
			defer time.Sleep(10 * time.Second)
		}
		return next(ctx, cmd)
	}
}

func (*oneDeadAndNoNew) DialHook(redis.DialHook) redis.DialHook {
	return func(context.Context, string, string) (net.Conn, error) { return nil, errors.New("no such host") }
}

// The main pool has an idle connection for each release, and the probes have taken the other pool. Whether the
// releases leave must not depend on the timers of the queue or of the clean-up.
func TestCloseSendsItsReleasesWheneverItBeginsInAStall(t *testing.T) {
	for i := range 40 {
		figures := playWith(t, "rare/hang/8s/all/one/defaults", func(w *world) {
			w.setting.readTimeout = 30 * time.Second
			p := w.newProcess()
			defer p.exit()
			for range 20 { // fills only the main pool
				w.running.Go(func() { p.clients[0].Ping(background) })
			}
			ctx, stop := context.WithDeadline(background, w.begins.Add(300*ms+time.Duration(i)*37*ms))
			defer stop()
			p.do(ctx, "first", 0)
			for job := range 10 {
				time.Sleep(10 * ms)
				w.running.Go(func() {
					_ = p.locker().Do(ctx, fmt.Sprint("job:", job), func(ctx context.Context) error {
						<-ctx.Done()
						time.Sleep(time.Duration(job*i) * 2 * ms) // The work takes a while to stop.
						return nil
					}, distlock.WithTTL(5*time.Minute))
				})
			}
			time.Sleep(time.Until(w.begins.Add(ms)))
			_, _ = p.locker().IsLocked(ctx, "other")
			<-ctx.Done()
		})
		assert.Zero(t, figures[compare.Orphans], i)
	}
}

// The program's reads keep its last connection working, while all others are dead.
func TestLeasesOutlastAnOutageThatHasLeftOneConnection(t *testing.T) {
	assertNone(t, compare.LostLeases, func(w *world) {
		p := w.newProcess()
		defer p.occupyAllButOneConnection()()
		w.running.Go(func() {
			for time.Sleep(time.Until(w.ends)); time.Since(w.ends) < 10*time.Second; time.Sleep(30 * ms) {
				p.clients[0].(*redis.Client).WithTimeout(50*ms).Get(background, "price")
			}
		})
		time.Sleep(time.Until(w.begins.Add(ms - 3*time.Second))) // so that its renewal is due in the outage
		p.do(background, "job", 12*time.Second, distlock.WithTTL(9*time.Second))
	}, "rare/dropped/0.7s/all/one/full-pools")
}

func TestCloseInAPauseOfWritesLeavesTheProgramAConnection(t *testing.T) {
	playWith(t, "rare/pause/8s/all/one/defaults", func(w *world) {
		p := w.newProcess()
		for range 20 { // fills only the main pool
			w.running.Go(func() { p.clients[0].Ping(background) })
		}
		ctx, stop := context.WithDeadline(background, w.begins.Add(ms))
		defer stop()
		p.do(ctx, "first", 0)
		for i := range 30 {
			time.Sleep(10 * ms)
			w.running.Go(func() {
				_ = p.locker().Do(ctx, ownKey(i), func(ctx context.Context) error {
					<-ctx.Done()
					time.Sleep(time.Duration(i) * 20 * ms)
					return nil
				}, distlock.WithTTL(5*time.Minute))
			})
		}
		<-ctx.Done()
		assert.NoError(t, p.locker().Close())
		assert.Less(t, redistest.Took(t, func() { p.clients[0].Get(background, "price") }), 10*ms)
	})
}

// The library's quota is dead, and the program has replaced its own connections. They need longer than half a node timeout.
func TestTheLastResortClosesNoWorkingConnectionToADistantServer(t *testing.T) {
	playWith(t, "rare/dropped/0.7s/all/one-far/full-pools", func(w *world) {
		p := w.newProcess()
		p.do(background, "first", 0)
		time.Sleep(time.Until(w.begins.Add(ms)))
		var call, reads sync.WaitGroup
		call.Go(func() { assert.NoError(t, p.work(background, "job", 0)) })
		time.Sleep(3 * time.Second)
		for range 2 { // The first reads find the dead connections, and the next ones open new ones.
			for range 6 {
				reads.Go(func() { p.clients[0].(*redis.Client).WithTimeout(400*ms).Get(background, "price") })
			}
			reads.Wait()
		}
		before := w.add(compare.ClientFailures, 0)
		call.Wait()
		assert.Equal(t, before, w.add(compare.ClientFailures, 0))
	})
}
