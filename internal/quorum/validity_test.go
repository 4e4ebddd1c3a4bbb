package quorum_test

import (
	"context"
	"sync"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/test/redistest"
)

// pausing is a hook that delays replies during a pause, as if the process did not read them.
type pausing struct {
	mu     sync.Mutex
	resume chan struct{}
	held   chan struct{} // receives for each delayed reply
}

func (p *pausing) pause() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.resume, p.held = make(chan struct{}), make(chan struct{}, 100)
}

func (p *pausing) DialHook(next redis.DialHook) redis.DialHook { return next }
func (p *pausing) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		alone := func(ctx context.Context, _ []redis.Cmder) error { return next(ctx, cmd) }
		return p.ProcessPipelineHook(alone)(ctx, []redis.Cmder{cmd})
	}
}

func (p *pausing) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, cmds []redis.Cmder) error {
		err := next(ctx, cmds)
		p.mu.Lock()
		resume, held := p.resume, p.held
		p.mu.Unlock()
		if resume != nil && cmds[0].Name() != "hello" && cmds[0].Name() != "client" {
			held <- struct{}{}
			<-resume
		}
		return err
	}
}

func TestLateGrantsAreNoLease(t *testing.T) {
	for name, n := range map[string]int{"one node": 1, "three nodes": 3, "five nodes": 5} {
		redistest.RunVirtual(t, name, func(t *testing.T) {
			r := newFixture(t, n)
			p := &pausing{}
			clients := make([]redis.UniversalClient, n)
			for i, s := range r.servers {
				c := redistest.NewClient(t, s.Addr())
				c.AddHook(p)
				clients[i] = c
			}
			first := newLocker(r.t, clients, longTimeout)
			r.warmUp(first)
			p.pause()
			refused := make(chan error, 1)
			go func() {
				_, err := first.TryAcquire(background, "k")
				refused <- err
			}()
			for range n {
				<-p.held // granted, but not read yet
			}
			clock.SimulateSuspend(longTimeout.TTL)
			r.expire()
			second, err := r.locker(generous).Acquire(background, "k")
			require.NoError(t, err)

			p.mu.Lock()
			close(p.resume)
			p.resume = nil
			p.mu.Unlock()
			err = <-refused
			require.ErrorIs(t, err, distlock.ErrUnavailable)
			require.ErrorContains(t, err, "too late")
			require.NoError(t, second.Extend(background, 0), "the second owner's keys are untouched")
			require.NoError(t, second.Release(background))
		})
	}
}
