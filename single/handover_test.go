package single_test

import (
	"context"
	"net"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/single"
)

func TestGoexitInAHookDoesNotBlockTheNextWaiter(t *testing.T) {
	m := miniredis.RunT(t)
	client := redis.NewClient(&redis.Options{Addr: m.Addr()})
	defer client.Close()
	waiting := make(chan struct{}, 10)
	l, err := single.New(client, distlock.Config{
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
	require.NoError(t, err)
	defer l.Close()
	h, err := l.Acquire(context.Background(), "k")
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(context.Background(), 8*time.Second)
	defer cancel()
	go func() { <-waiting; _ = h.Release(context.Background()) }()
	go func() {
		for ctx.Err() == nil {
			time.Sleep(50 * time.Millisecond)
			m.FastForward(50 * time.Millisecond)
		}
	}()
	_, err = l.Acquire(ctx, "k")
	require.NoError(t, err)
}

// The server executes the hand-over when it resumes, but the waiter has gone.
func TestAnUnansweredHandOverLeavesNoKey(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	waiting := make(chan struct{}, 10)
	l, err := single.New(server.Client(), distlock.Config{
		TTL: time.Hour, NodeTimeout: time.Second, MaxRetries: distlock.RetryForever,
		RetryDelay: time.Hour, MaxRetryDelay: time.Hour, NoWakeups: true,
		Trace: &distlock.Trace{Waiting: func(distlock.Event) { waiting <- struct{}{} }},
	})
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	type result struct {
		h   *distlock.Handle
		err error
	}
	results := make(chan result, 1)
	wait := func() {
		go func() {
			h, err := l.Acquire(ctx, "k")
			results <- result{h, err}
		}()
		<-waiting
	}
	h, err := l.Acquire(context.Background(), "k")
	require.NoError(t, err)
	wait()
	require.NoError(t, h.Release(context.Background())) // the server caches the script
	next := <-results
	require.NoError(t, next.err)
	h = next.h
	wait()

	server.Freeze()
	require.ErrorIs(t, h.Release(context.Background()), distlock.ErrUnavailable)
	cancel()
	require.ErrorIs(t, (<-results).err, context.Canceled)
	server.Thaw()
	require.Eventually(t, func() bool { return server.Do("EXISTS", "k") == int64(0) }, 20*time.Second, 5*time.Millisecond)
	require.NoError(t, l.Close())
	require.EqualValues(t, 0, server.Do("EXISTS", "k"))
}

type slowConn struct {
	net.Conn
	d *atomic.Int64
}

func (c slowConn) Read(b []byte) (int, error) {
	time.Sleep(time.Duration(c.d.Load()))
	return c.Conn.Read(b)
}

func TestAShortTTLOfTheNextWaiterDoesNotFailTheRelease(t *testing.T) {
	m := miniredis.RunT(t)
	var d atomic.Int64
	client := redis.NewClient(&redis.Options{Addr: m.Addr(), DialerRetries: 1, Dialer: func(_ context.Context, network, addr string) (net.Conn, error) {
		c, err := net.Dial(network, addr)
		return slowConn{c, &d}, err
	}})
	defer client.Close()
	waiting := make(chan struct{}, 10)
	l, err := single.New(client, distlock.Config{
		TTL: 10 * time.Second, NodeTimeout: time.Second, RetryDelay: time.Hour, MaxRetryDelay: time.Hour, NoWakeups: true, MaxRetries: distlock.RetryForever,
		Trace: &distlock.Trace{Waiting: func(distlock.Event) { waiting <- struct{}{} }},
	})
	require.NoError(t, err)
	defer l.Close()
	h, err := l.Acquire(context.Background(), "k")
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go l.Acquire(ctx, "k", distlock.WithTTL(60*time.Millisecond))
	<-waiting
	d.Store(int64(100 * time.Millisecond))
	require.NoError(t, h.Release(context.Background()))
}
