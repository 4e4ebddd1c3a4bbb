//go:build integration

package situations_test

import (
	"context"
	"fmt"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

// slowClient has a read timeout that a loaded machine does not reach. Half of the TTL is 15 s.
var slowClient = clientOptions{ReadTimeout: time.Minute}

func succeed(context.Context) error { return nil }

// everyCall returns calls that need an answer of a majority, each for a key of its own.
func everyCall(t *testing.T, l *distlock.Locker) map[string]func() error {
	extended, released, completed := mustLock(t, l, "extend"), mustLock(t, l, "release"), mustLock(t, l, "complete")
	info, err := mustLock(t, l, "resume").Detach()
	require.NoError(t, err)
	short := distlock.WithWait(10 * time.Millisecond)
	return map[string]func() error{
		"TryAcquire": func() error { return second(l.TryAcquire(background, "try")) },
		"short wait": func() error { return l.Do(background, "wait", succeed, short) },
		"permit":     func() error { return l.Do(background, "permit", succeed, short, distlock.WithPermits(3)) },
		"reader":     func() error { return l.Do(background, "reader", succeed, short, distlock.WithShared()) },
		"AcquireAll": func() error { return second(l.AcquireAll(background, []string{"all:1", "all:2"}, short)) },
		"Once":       func() error { return second(l.Once(background, "once", time.Hour, succeed, short)) },
		"Lead":       func() error { return l.Lead(background, "lead", succeed) },
		"Extend":     func() error { return extended.Extend(background, 0) },
		"Release":    func() error { return released.Release(background) },
		"Complete":   func() error { return completed.Complete(background, time.Hour) },
		"Resume":     func() error { return second(l.Resume(background, info)) },
		"IsLocked":   func() error { return second(l.IsLocked(background, "nobody")) },
		"Inspect":    func() error { return second(l.Inspect(background, "nobody")) },
		"List":       func() error { return second(l.List(background, "nobody")) },
	}
}

// startAll starts the calls, and returns a function that waits for their results.
func startAll(calls map[string]func() error) (results func(yield func(string, error) bool)) {
	running := make(map[string]<-chan error)
	for name, call := range calls {
		running[name] = inBackground(call)
	}
	return func(yield func(string, error) bool) {
		for name, result := range running {
			if !yield(name, <-result) {
				return
			}
		}
	}
}

func TestEveryCallOutlastsAPauseOfRedis(t *testing.T) {
	onKinds(t, topologies, func(t *testing.T, d *deployment) {
		calls := everyCall(t, d.locker(t, distlock.Config{}, slowClient))
		thaw := freeze(t, d.masters...)
		results := startAll(calls)
		time.Sleep(1200 * time.Millisecond) // the pause, which is longer than four node timeouts
		thaw()
		for name, err := range results {
			require.NoError(t, err, name)
		}
	})
}

func TestTheFirstCallGetsALockOnADistantRedis(t *testing.T) {
	onKinds(t, topologies, func(t *testing.T, d *deployment) {
		l := d.locker(t, distlock.Config{}, clientOptions{Dialer: d.atDistance(t, 250*time.Millisecond), ReadTimeout: time.Minute})
		h, err := l.TryAcquire(background, "job")
		require.NoError(t, err)
		require.NoError(t, h.Release(background))
	})
}

func TestPausesWithinTheNodeTimeoutCloseNoConnection(t *testing.T) {
	onKinds(t, []string{"plain", "redlock"}, func(t *testing.T, d *deployment) {
		var closed atomic.Int64
		dial := wrapConns(func(conn net.Conn) net.Conn { return closeCountingConn{conn, &closed} })
		l := d.locker(t, distlock.Config{NodeTimeout: 10 * time.Second}, clientOptions{Dialer: dial, ReadTimeout: time.Minute})
		for range 5 {
			require.NoError(t, l.Do(t.Context(), "k", succeed))
			time.AfterFunc(100*time.Millisecond, freeze(t, d.masters...))
			require.NoError(t, l.Do(t.Context(), "k", succeed))
		}
		require.Zero(t, closed.Load())
	})
}

func TestAWaitEndsWhenNoMajorityOfTheClientsIsOpen(t *testing.T) {
	onKinds(t, topologies, func(t *testing.T, d *deployment) {
		cfg := distlock.Config{MaxRetries: distlock.RetryForever}
		waits := logWaits(&cfg)
		clients := d.clients(t, slowClient)
		l, ctx := newLocker(t, cfg, clients...), boundedContext(t)
		d.do("SET", "k", "another", "EX", 3600)
		waiter := waits.startWaiter(ctx, t, l, "k")
		for i, client := range clients[:len(clients)/2+1] {
			require.NoError(t, l.Do(ctx, "free", succeed), "with %d closed clients", i)
			require.NoError(t, client.Close())
		}
		for _, err := range []error{<-waiter, l.Lead(ctx, "lead", succeed), second(l.Once(ctx, "once", time.Hour, succeed))} {
			require.ErrorIs(t, err, distlock.ErrClosed)
			require.ErrorContains(t, err, "client is closed")
		}
	})
}

// The backoff reaches its 2 s after five attempts, so only a waiter that polls makes so many short waits.
func TestAWaiterPollsBehindAHolderThatWillNotNotify(t *testing.T) {
	onOneAndThree(t, func(t *testing.T, servers []*redistest.Server) {
		clients := redistest.Clients(servers)
		own, silent := newLocker(t, distlock.Config{}, clients...), newLocker(t, distlock.Config{NoWakeups: true}, clients...)
		mustLock(t, own, "own")
		mustLock(t, silent, "NoWakeups")
		mustLock(t, silent, "reader", distlock.WithShared())
		mustLock(t, own, "permits", distlock.WithPermits(2))
		mustLock(t, silent, "permits", distlock.WithPermits(2))
		for _, s := range servers {
			s.Do("SET", "UUID", uuid.Max.String(), "EX", 3600)
			s.Do("HSET", "hash", "thread", 1)
			s.Do("EXPIRE", "hash", 3600)
		}
		calls := make(map[string]func() error)
		for key, polls := range map[string]bool{"own": false, "NoWakeups": true, "reader": true, "permits": true, "UUID": true, "hash": true} {
			calls[key] = func() error {
				ctx, cancel := context.WithCancel(boundedContext(t))
				defer cancel()
				var delay time.Duration
				held := 0
				l := newLocker(t, distlock.Config{MaxRetries: distlock.RetryForever, Trace: &distlock.Trace{Waiting: func(e distlock.Event) {
					if held++; held == 4 { // the backoff is at least 400 ms by now
						delay = e.Delay
						cancel()
					}
				}}}, clients...)
				permits := map[bool]int{false: 1, true: 2}[key == "permits"]
				if _, err := l.Acquire(ctx, key, distlock.WithPermits(permits)); !isHeld(err) || polls != (delay <= 120*time.Millisecond) {
					return fmt.Errorf("the fourth delay is %v: %w", delay, err)
				}
				return nil
			}
		}
		for key, err := range startAll(calls) {
			require.NoError(t, err, key)
		}
	})
}

// Another library may store the same value for each of its leases.
func TestAResumedValueIsNoLeftover(t *testing.T) {
	onOneAndThree(t, func(t *testing.T, servers []*redistest.Server) {
		l := newLocker(t, patientConfig(), redistest.Clients(servers)...)
		for _, value := range []string{"billing-1", uuid.NewString()} {
			lock := func() {
				for _, s := range servers {
					s.Await(func() bool { return s.Do("SET", value, value, "NX", "EX", 3600) != nil })
				}
			}
			lock()
			h, err := l.Resume(background, distlock.Info{Key: value, Token: value})
			require.NoError(t, err)
			require.NoError(t, h.Release(background))
			lock()
			require.ErrorIs(t, second(l.TryAcquire(background, value)), distlock.ErrHeld)
			require.Equal(t, len(servers), copies(value, servers...))
		}
	})
}

func TestAFailedReleaseOfAResumedValueIsNotRepeated(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	proxy := redistest.NewProxy(t, server.Addr())
	l := newLocker(t, patientConfig(), proxy.Client())
	require.NoError(t, lockOnce(l, "scripts"))
	server.Do("SET", "k", "billing-1", "EX", 3600)
	h, err := l.Resume(background, distlock.Info{Key: "k", Token: "billing-1"})
	require.NoError(t, err)

	server.ForgetRequests()
	proxy.CutNextReply()
	require.ErrorIs(t, h.Release(background), distlock.ErrUnavailable)
	require.NoError(t, l.Close()) // it would make a last attempt at a clean-up
	require.Equal(t, 1, server.Requests()["evalsha"])
}
