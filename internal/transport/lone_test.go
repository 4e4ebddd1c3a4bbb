package transport_test

import (
	"context"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/resp"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/internal/topology"
	"github.com/lilith/distlock/internal/transport"
)

// A wire is a server on virtual time behind a client without hooks and without timeouts.
type wire struct {
	*transport.Sender
	client *redis.Client

	delay   atomic.Int64           // of each answer to a script
	dialing atomic.Int64           // how long a new connection takes
	failure atomic.Pointer[string] // the answer to EVALSHA, if it is not nil
	dead    atomic.Int64           // the connections up to this number answer no more

	dialled, closed, scripts atomic.Int64
}

// withWire runs test on virtual time, with a connection that has just answered.
func withWire(t *testing.T, o redis.Options, test func(*testing.T, *wire)) {
	o.Addr = redistest.ClosedAddr(t)
	synctest.Test(t, func(t *testing.T) {
		w := new(wire)
		o.Dialer, o.ReadTimeout = w.dial, min(o.ReadTimeout, -1)
		w.client = redis.NewClient(&o)
		w.Sender = transport.New(topology.Of(w.client), transport.Options{OnlyNode: true})
		defer time.Sleep(3 * forever) // until the workers have ended
		defer w.client.Close()
		w.delay.Store(int64(100 * time.Microsecond))
		time.Sleep(time.Millisecond)
		_, _, byCaller := w.do(t.Context())
		require.False(t, byCaller, "nothing is known about the server")
		synctest.Wait()
		test(t, w)
	})
}

func (w *wire) dial(context.Context, string, string) (net.Conn, error) {
	time.Sleep(time.Duration(w.dialing.Load()))
	client, server := net.Pipe()
	go w.serve(server, w.dialled.Add(1))
	return client, nil
}

func (w *wire) serve(conn net.Conn, number int64) {
	defer w.closed.Add(1)
	for requests := resp.NewScanner(conn); requests.Scan(); {
		words, _ := resp.ParseRequest(requests.Bytes())
		answer, delay := "-ERR unknown command\r\n", time.Duration(0)
		if redistest.IsScript(words) {
			w.scripts.Add(1)
			answer, delay = ":1\r\n", time.Duration(w.delay.Load())
		}
		if failure := w.failure.Load(); failure != nil && words[0] == "evalsha" {
			answer = *failure
		}
		if number > w.dead.Load() {
			time.AfterFunc(delay, func() { _, _ = io.WriteString(conn, answer) })
		}
	}
}

// do makes a request as a waiting caller does. byCaller says that its own try has succeeded.
func (w *wire) do(ctx context.Context) (res transport.Result, took time.Duration, byCaller bool) {
	c, began := newCall(ctx), time.Now()
	if res, byCaller = w.Try(&c.Request); !byCaller {
		w.Send(&c.Request)
		res, _ = c.wait()
	}
	return res, time.Since(began), byCaller
}

func (w *wire) isTriedByCaller(t *testing.T) bool {
	t.Helper()
	res, _, byCaller := w.do(t.Context())
	require.NoError(t, res.Err)
	synctest.Wait()
	return byCaller
}

func TestALoneCallerSendsItsOwnRequest(t *testing.T) {
	withWire(t, redis.Options{}, func(t *testing.T, w *wire) {
		for range 1000 {
			res, _, byCaller := w.do(t.Context())
			require.True(t, byCaller)
			require.Equal(t, transport.Result{Value: int64(1), Words: []any{"job", "token"}, Sent: true}, res)
		}
		require.EqualValues(t, 1001, w.scripts.Load())
		require.EqualValues(t, 1, w.dialled.Load())
	})
}

func TestWorkersSendOnceACallerCouldBeBlocked(t *testing.T) {
	for name, change := range map[string]func(*testing.T, *wire){
		"a hook is added":        func(_ *testing.T, w *wire) { w.client.AddHook(redistest.IdleHook{}) },
		"the last answer is old": func(*testing.T, *wire) { time.Sleep(time.Second) },
		"the last answer was slow": func(t *testing.T, w *wire) {
			w.delay.Store(int64(3 * time.Millisecond))
			require.True(t, w.isTriedByCaller(t))
		},
		"the program uses half of the pool": func(t *testing.T, w *wire) {
			for i := range 3 {
				conn := w.client.Conn()
				_ = conn.Ping(t.Context())
				if i == 2 {
					require.NoError(t, conn.Close())
				}
			}
			time.Sleep(20 * time.Millisecond)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withWire(t, redis.Options{PoolSize: 4}, func(t *testing.T, w *wire) {
				require.True(t, w.isTriedByCaller(t))
				change(t, w)
				require.False(t, w.isTriedByCaller(t))
			})
		})
	}
}

func TestWorkersSendForAClientWithoutDeadlines(t *testing.T) {
	withWire(t, redis.Options{ReadTimeout: -2}, func(t *testing.T, w *wire) { require.False(t, w.isTriedByCaller(t)) })
}

func TestWorkersSendForANodeOfAQuorum(t *testing.T) {
	withWire(t, redis.Options{}, func(t *testing.T, w *wire) {
		w.Sender = transport.New(topology.Of(w.client), transport.Options{})
		for range 2 { // after the first, the server is known to be prompt
			require.False(t, w.isTriedByCaller(t))
		}
	})
}

func TestAStallBlocksACallerBrieflyAndCostsOneConnection(t *testing.T) {
	withWire(t, redis.Options{}, func(t *testing.T, w *wire) {
		w.delay.Store(int64(timeout * 3 / 4))
		c, began := newCall(t.Context()), time.Now()
		_, succeeded := w.Try(&c.Request)
		require.False(t, succeeded)
		require.Equal(t, 25*time.Millisecond, time.Since(began))
		require.EqualValues(t, 1, c.resendings.Load())

		w.Send(&c.Request)
		res, _ := c.wait()
		require.NoError(t, res.Err)
		require.True(t, res.Resent, "the first try may have run")
		require.False(t, w.isTriedByCaller(t))
		require.EqualValues(t, 1, w.closed.Load())
	})
}

func TestACallerThatCannotBeCancelledOutwaitsAShortStall(t *testing.T) {
	withWire(t, redis.Options{ContextTimeoutEnabled: true}, func(t *testing.T, w *wire) {
		w.delay.Store(int64(timeout - time.Millisecond))
		res, _, byCaller := w.do(context.WithoutCancel(t.Context()))
		require.True(t, byCaller)
		require.False(t, res.Resent)
		synctest.Wait()
		require.Zero(t, w.closed.Load())
	})
}

func TestAnOwnTryCountsTowardsTheBoundOfARequest(t *testing.T) {
	withWire(t, redis.Options{}, func(t *testing.T, w *wire) {
		w.dead.Store(1000)
		res, took, _ := w.do(context.WithoutCancel(t.Context()))
		require.ErrorContains(t, res.Err, "no answer within")
		require.True(t, res.Sent)
		require.Equal(t, timeout*7/2, took)
	})
}

func TestDeadIdleConnectionsDoNotFailARequestAfterAnOwnTry(t *testing.T) {
	withWire(t, redis.Options{}, func(t *testing.T, w *wire) {
		var program sync.WaitGroup
		for range 6 {
			program.Go(func() { assert.NoError(t, w.client.Eval(t.Context(), "", nil).Err()) })
		}
		program.Wait()
		w.dead.Store(w.dialled.Load())
		res, _, _ := w.do(context.WithoutCancel(t.Context()))
		require.NoError(t, res.Err)
		require.EqualValues(t, 1, w.closed.Load(), "by the own try")
	})
}

func TestACallerDoesNotWaitLongForAConnection(t *testing.T) {
	withWire(t, redis.Options{}, func(t *testing.T, w *wire) {
		require.True(t, w.isTriedByCaller(t))
		_ = w.client.Conn().Ping(t.Context()) // takes the idle connection
		w.dialing.Store(int64(timeout))
		c, began := newCall(t.Context()), time.Now()
		_, succeeded := w.Try(&c.Request)
		require.False(t, succeeded)
		require.InDelta(t, 25*time.Millisecond, time.Since(began), float64(time.Millisecond))

		w.Send(&c.Request)
		res, _ := c.wait()
		require.NoError(t, res.Err)
		require.False(t, res.Resent, "the first try was not sent")
	})
}

func TestErrorsOfTheServerAreLeftToWorkers(t *testing.T) {
	withWire(t, redis.Options{}, func(t *testing.T, w *wire) {
		w.failure.Store(new("-OOM command not allowed\r\n"))
		for range 10 {
			res, _, _ := w.do(t.Context())
			require.ErrorContains(t, res.Err, "OOM")
			require.False(t, res.Resent)
			synctest.Wait()
		}
		require.EqualValues(t, 1+10+1, w.scripts.Load(), "only the first is sent twice")
	})
}

func TestCloseWaitsForAnOwnTry(t *testing.T) {
	withWire(t, redis.Options{}, func(t *testing.T, w *wire) {
		w.delay.Store(int64(20 * time.Millisecond))
		go w.do(t.Context())
		synctest.Wait()
		began := time.Now()
		require.True(t, w.Close(time.Second))
		require.GreaterOrEqual(t, time.Since(began), 20*time.Millisecond)
	})
}

func TestAFailedTryDoesNotMakeTheServerSilent(t *testing.T) {
	withWire(t, redis.Options{}, func(t *testing.T, w *wire) {
		w.delay.Store(int64(30 * time.Millisecond))
		_, succeeded := w.Try(&newCall(t.Context()).Request)
		require.False(t, succeeded)
		time.Sleep(time.Minute)
		require.False(t, w.IsSilent("job"))
	})
}
