package quorum_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/test/redistest"
)

// neverPolls leaves it to notifications to end a wait. Its holders ask no questions either, so a test can count the scripts.
var neverPolls = distlock.Config{TTL: time.Hour, RetryDelay: 10 * time.Minute, MaxRetryDelay: 10 * time.Minute, NoRecovery: true}

// holdAll returns the leases on all permits of "k", in their order.
func (r *fixture) holdAll(permits int) (held []*distlock.Handle) {
	l := r.locker(neverPolls)
	for range permits {
		h, err := l.TryAcquire(background, "k", distlock.WithPermits(permits))
		require.NoError(r.t, err)
		held = append(held, h)
	}
	return held
}

// startWaiters has one new process for each limit wait for a permit of "k", in that order. The channel gets their leases.
func (r *fixture) startWaiters(limits ...int) <-chan *distlock.Handle {
	got := make(chan *distlock.Handle, len(limits))
	ctx, cancel := context.WithCancel(background)
	var all sync.WaitGroup
	for _, limit := range limits {
		l := newLocker(r.t, r.newClients(), neverPolls)
		all.Go(func() {
			if h, err := l.Acquire(ctx, "k", distlock.WithPermits(limit)); err == nil {
				got <- h
			}
		})
		time.Sleep(100 * time.Millisecond)
	}
	r.t.Cleanup(func() {
		cancel()
		all.Wait()
	})
	return got
}

// scriptsOf returns how many scripts the first node runs because of f.
func (r *fixture) scriptsOf(f func()) int {
	r.servers[0].ForgetRequests()
	f()
	time.Sleep(100 * time.Millisecond)
	return r.servers[0].Requests()["evalsha"]
}

func TestAPermitCostsTheSameHoweverManyProcessesWait(t *testing.T) {
	const permits, releaseSurveyAndAttempt = 4, 3
	for _, nodes := range []int{1, 3} {
		redistest.RunVirtual(t, fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			r := newFixture(t, nodes)
			held, got := r.holdAll(permits), r.startWaiters(4, 4, 4, 4, 4, 4, 4, 4)
			for _, h := range held {
				require.LessOrEqual(t, r.scriptsOf(func() { require.NoError(t, h.Release(background)) }), releaseSurveyAndAttempt)
				require.Len(t, got, 1)
				require.Equal(t, h.Permit(), (<-got).Permit())
			}
		})
	}
}

func TestAPermitPassesManyWaitersThatCannotUseItWithoutWakingThem(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		r := newFixture(t, 1)
		held, got := r.holdAll(4), r.startWaiters(2, 3, 2, 3, 2, 3, 2, 3, 2, 3, 2, 3, 2, 3, 2, 3, 2, 3, 4)
		require.LessOrEqual(t, r.scriptsOf(func() { require.NoError(t, held[3].Release(background)) }), 3)
		require.Len(t, got, 1)
	})
}

func TestAPermitPassesAWaiterForThePlainLockWithoutWakingIt(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		r := newFixture(t, 1)
		held, got := r.holdAll(4), r.startWaiters(1, 4)
		require.LessOrEqual(t, r.scriptsOf(func() { require.NoError(t, held[3].Release(background)) }), 3)
		require.Len(t, got, 1)
	})
}

func TestAPermitThatOneNodeLacksCostsNoSecondSurvey(t *testing.T) {
	const permits, nodes = 20, 3
	redistest.Virtual(t, func(t *testing.T) {
		r := newFixture(t, nodes)
		r.holdAll(permits)
		time.Sleep(100 * time.Millisecond)
		for i, s := range r.servers { // So each answer has a free permit, and none of those has a majority.
			s.Do("DEL", scripts.PermitKey("k", 1+i))
		}
		var surveys atomic.Int32
		cfg := neverPolls
		cfg.Trace = &distlock.Trace{Vote: func(e distlock.Event) {
			if e.Op == "inspect" {
				surveys.Add(1)
			}
		}}
		_, err := r.locker(cfg).TryAcquire(background, "k", distlock.WithPermits(permits))
		require.ErrorIs(t, err, distlock.ErrHeld)
		time.Sleep(100 * time.Millisecond)
		require.EqualValues(t, nodes, surveys.Load())
	})
}
