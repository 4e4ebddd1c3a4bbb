package redlock_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/scripts"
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
}

func TestALostHandOverLeavesNoKeyOnANodeThatAnswersLater(t *testing.T) {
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
}

func TestAnUnansweredHandOverOnOneNodeLeavesNoKey(t *testing.T) {
	r := newFixture(t, 1)
	cfg := longTimeout
	cfg.NodeTimeout = time.Second
	o := r.newHandOver(cfg)
	r.servers[0].Do("script", "load", scripts.HandOver.Source) // otherwise the late request gets NOSCRIPT
	r.freeze(0)
	require.ErrorIs(t, o.holder.Release(background), distlock.ErrUnavailable)
	o.cancel()
	require.Nil(t, <-o.next)
	r.thaw(0)
	r.requireGone()
}
