package quorum_test

import (
	"context"
	"runtime"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

// A handOver is a holder and a waiter in one process.
type handOver struct {
	holder *distlock.Handle
	next   <-chan *distlock.Handle // the lease of the waiter, or nil if it stopped waiting
	cancel context.CancelFunc
}

// newHandOver acquires "k" and starts a waiter in the same process.
func (r *fixture) newHandOver(cfg distlock.Config) *handOver {
	r.t.Helper()
	waiting := make(chan struct{}, 1)
	cfg.MaxRetries = distlock.RetryForever
	cfg.MaxRetryDelay = cfg.TTL // the waiter must not poll
	cfg.RetryDelay = cfg.TTL
	cfg.NoWakeups = true
	cfg.Trace = &distlock.Trace{Waiting: func(distlock.Event) {
		select {
		case waiting <- struct{}{}:
		default:
		}
	}}
	l := r.locker(cfg)
	r.warmUp(l)
	h, err := l.Acquire(background, "k")
	require.NoError(r.t, err)
	r.requireEverywhere(h)
	ctx, cancel := context.WithCancel(background)
	r.t.Cleanup(cancel)
	next := make(chan *distlock.Handle, 1)
	go func() { // ends with ctx
		n, _ := l.Acquire(ctx, "k")
		next <- n
	}()
	<-waiting
	return &handOver{h, next, cancel}
}

func TestAHungMinorityDoesNotDelayAHandOver(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		r := newFixture(t, 3)
		o := r.newHandOver(longTimeout)
		r.freeze(2)
		var next *distlock.Handle
		requirePrompt(t, func() {
			require.NoError(t, o.holder.Release(background))
			next = <-o.next
		})
		require.NotNil(t, next)
		require.Greater(t, next.FencingToken(), o.holder.FencingToken())
		r.thaw(2)
		r.requireEverywhere(next)
		require.NoError(t, next.Release(background))
		r.requireGone()
	})
}

func TestALostHandOverLeavesNoKeyOnANodeThatAnswersLater(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		r := newFixture(t, 3)
		o := r.newHandOver(longTimeout)
		r.freeze(2)
		for _, s := range r.servers[:2] {
			s.Do("set", "k", "another", "px", time.Minute.Milliseconds())
		}
		requirePrompt(t, func() {
			require.ErrorIs(t, o.holder.Release(background), distlock.ErrLost)
			o.cancel()
			require.Nil(t, <-o.next)
		})
		r.thaw(2)
		r.servers[2].Await(func() bool { return r.value(2) == "" })
		require.Equal(t, "another", r.value(0))
	})
}

func TestGoexitInAHookDoesNotBlockTheNextWaiter(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		client := redistest.Start(t).Client()
		waiting := make(chan struct{}, 10)
		l := newLocker(t, []redis.UniversalClient{client}, distlock.Config{
			TTL: 2 * time.Second, RetryDelay: time.Second, MaxRetryDelay: time.Second, NoWakeups: true, MaxRetries: distlock.RetryForever,
			Trace: &distlock.Trace{
				Waiting: func(distlock.Event) { waiting <- struct{}{} },
				Vote: func(e distlock.Event) {
					if e.Op == "release" {
						runtime.Goexit()
					}
				},
			},
		})
		h, err := l.Acquire(context.Background(), "k")
		require.NoError(t, err)
		ctx, cancel := context.WithTimeout(context.Background(), 8*time.Second)
		defer cancel()
		go func() { <-waiting; _ = h.Release(context.Background()) }()
		_, err = l.Acquire(ctx, "k")
		require.NoError(t, err)
	})
}

func TestAShortTTLOfTheNextWaiterDoesNotFailTheRelease(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		proxy := redistest.NewProxy(t, redistest.Start(t).Addr())
		client := proxy.Client()
		waiting := make(chan struct{}, 10)
		l := newLocker(t, []redis.UniversalClient{client}, distlock.Config{
			TTL: 10 * time.Second, NodeTimeout: time.Second, RetryDelay: time.Hour, MaxRetryDelay: time.Hour, NoWakeups: true, MaxRetries: distlock.RetryForever,
			Trace: &distlock.Trace{Waiting: func(distlock.Event) { waiting <- struct{}{} }},
		})
		h, err := l.Acquire(context.Background(), "k")
		require.NoError(t, err)
		ctx, cancel := context.WithCancel(context.Background())
		defer cancel()
		go l.Acquire(ctx, "k", distlock.WithTTL(60*time.Millisecond))
		<-waiting
		proxy.Delay(100 * time.Millisecond)
		require.NoError(t, h.Release(context.Background()))
	})
}
