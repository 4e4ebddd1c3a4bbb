//go:build integration

package situations_test

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/test/redistest"
)

// While an operator moves a slot of a Cluster, keys that have moved are on the target, and
// the source redirects requests for missing keys. A request for several keys gets
// TRYAGAIN if some of them are missing.
func TestLocksWorkWhileTheirSlotMoves(t *testing.T) {
	t.Parallel()
	cluster := redistest.StartCluster(t, 1, 1)
	plain := cluster.Client(t)
	secure := secureClient(t, cluster)

	var cases []*movingCase
	for _, moved := range []string{"nothing", "the locks", "all but the locks", "everything"} {
		for _, cfg := range []distlock.Config{{}, {NoFencing: true}} {
			cases = append(cases, &movingCase{moved: moved, cfg: cfg, client: plain})
		}
		cases = append(cases, &movingCase{moved: moved, client: secure, secure: true})
	}
	for i, c := range cases {
		c.tag = fmt.Sprintf("{job-%d}", i) // a slot of its own
		c.prepare(t, cluster)
	}
	t.Run("during", func(t *testing.T) {
		for _, c := range cases {
			t.Run(fmt.Sprintf("%s moved, NoFencing %t, TLS %t", c.moved, c.cfg.NoFencing, c.secure), func(t *testing.T) {
				t.Parallel()
				c.test(t)
			})
		}
	})
	for _, c := range cases { // the leases have been renewed since the moves began, and the moves end
		require.Eventually(t, func() bool {
			return c.renewed.Info().Extensions > c.extensions || c.renewed.Err() != nil
		}, testTimeout, 10*time.Millisecond)
		require.NoError(t, c.renewed.Err(), "renewal with %s moved", c.moved)
		c.move.Finish()
		require.NoError(t, c.renewed.Release(background), "%s: release after the move", c.moved)
	}
}

// secureClient returns a client that reaches each node through TLS.
func secureClient(t *testing.T, cluster *redistest.Cluster) *redis.ClusterClient {
	fronts, configs := make(map[string]string), make(map[string]*tls.Config)
	var addrs []string
	for _, n := range cluster.Nodes {
		addrs = append(addrs, n.Addr())
		fronts[n.Addr()], configs[n.Addr()] = redistest.NewTLS(t, n.Addr())
	}
	client := redis.NewClusterClient(&redis.ClusterOptions{
		Addrs: addrs,
		Dialer: func(ctx context.Context, network, addr string) (net.Conn, error) {
			return (&tls.Dialer{Config: configs[addr]}).DialContext(ctx, network, fronts[addr])
		},
	})
	t.Cleanup(func() { _ = client.Close() })
	return client
}

// A movingCase has locks in a slot while it moves. Some of its keys have moved already.
type movingCase struct {
	moved  string
	secure bool
	cfg    distlock.Config
	client redis.UniversalClient
	tag    string

	owner, other                                     *distlock.Locker
	extensions                                       int // of renewed, when the move had begun
	move                                             *redistest.SlotMove
	renewed, extended, released, awaited, handedOver *distlock.Handle
}

func (c *movingCase) prepare(t *testing.T, cluster *redistest.Cluster) {
	c.cfg.TTL, c.cfg.NodeTimeout = 15*time.Second, 5*time.Second
	c.owner, c.other = newLocker(t, c.cfg, c.client), newLocker(t, c.cfg, c.client)
	for name, handle := range map[string]**distlock.Handle{
		":renewed": &c.renewed, ":extended": &c.extended, ":released": &c.released, ":awaited": &c.awaited, ":handed-over": &c.handedOver,
	} {
		options := []distlock.Option{distlock.WithTTL(10 * time.Minute)}
		if name == ":renewed" {
			options = []distlock.Option{distlock.WithAutoExtend()}
		}
		h, err := c.owner.WaitForLock(background, c.tag+name, testTimeout, options...)
		require.NoError(t, err)
		*handle = h
	}
	c.move = cluster.StartMove(c.tag, cluster.Nodes[0], cluster.Nodes[1])
	for _, key := range c.move.Keys() {
		isLock := strings.Count(key, ":") == 1
		if c.moved == "everything" || isLock && c.moved == "the locks" || !isLock && c.moved == "all but the locks" {
			c.move.MoveKeys(key)
		}
	}
	c.extensions = c.renewed.Info().Extensions
}

func (c *movingCase) test(t *testing.T) {
	wait := func(l *distlock.Locker, key string) error {
		h, err := l.WaitForLock(background, c.tag+key, testTimeout)
		if err != nil {
			return err
		}
		return h.Release(background)
	}
	check := func(what string, err error) {
		if err != nil {
			t.Errorf("%s: %v", what, err)
		}
	}
	require.NoError(t, wait(c.other, ":new"), "acquire")
	check("extend", c.extended.Extend(background, 20*time.Minute))
	status, err := c.other.Inspect(background, c.tag+":extended")
	check("inspect", err)
	if err == nil && status.Token != c.extended.Token() {
		t.Errorf("inspect: the lock is held, and the status is %+v", status)
	}
	_, err = c.other.TryAcquire(background, c.tag+":extended")
	if !isHeld(err) {
		t.Errorf("acquire a held lock: %v", err)
	}
	check("release", c.released.Release(background))
	check("acquire a released lock", wait(c.other, ":released"))

	for what, w := range map[string]struct {
		handle *distlock.Handle
		waiter *distlock.Locker
		key    string
	}{
		"wait for another process":  {c.awaited, c.other, ":awaited"},
		"wait for the same process": {c.handedOver, c.owner, ":handed-over"},
	} {
		got := make(chan error, 1)
		go func() { got <- wait(w.waiter, w.key) }()
		time.Sleep(20 * time.Millisecond) // let it wait; if it does not yet, it still has to succeed
		check(what+": release", w.handle.Release(background))
		check(what, <-got)
	}
}

// A slot begins to move while a job runs under Once, and another process waits for the result.
func TestAJobRunsOnceWhileItsSlotMoves(t *testing.T) {
	t.Parallel()
	cluster := redistest.StartCluster(t, 1, 1)
	client := cluster.Client(t)
	for _, period := range []time.Duration{time.Hour, time.Millisecond} { // the run outlasts the second
		for _, moved := range []string{"nothing", "the lock", "all but the lock", "everything"} {
			key := fmt.Sprintf("period %v, %s moved", period, moved)
			t.Run(key, func(t *testing.T) {
				cfg := distlock.Config{TTL: time.Hour, NodeTimeout: testTimeout}
				worker, waiter := newLocker(t, cfg, client), newLocker(t, cfg, client)
				waited := make(chan error, 1)
				again := func(context.Context) error { return errors.New("the job ran again") }
				var move *redistest.SlotMove
				_, err := worker.Once(background, key, period, func(context.Context) error {
					go func() {
						_, err := waiter.Once(t.Context(), key, period, again)
						waited <- err
					}()
					cluster.Nodes[0].Await(func() bool { return client.Exists(background, "{"+key+"}:queue").Val() == 1 })
					time.Sleep(5 * time.Millisecond) // the work
					move = cluster.StartMove(key, cluster.Nodes[0], cluster.Nodes[1])
					for _, k := range move.Keys() {
						if moved == "everything" || k == key && moved == "the lock" || k != key && moved == "all but the lock" {
							move.MoveKeys(k)
						}
					}
					return nil
				})
				require.NoError(t, err)
				require.NoError(t, <-waited)
				move.Finish()
				status, err := waiter.Inspect(background, key)
				require.NoError(t, err)
				require.Equal(t, period == time.Hour, status.Completed, "the key stays for the period, and no longer")
			})
		}
	}
}

// While a slot moves, a success takes several requests. One of them fails, before or after the node
// has run it.
func TestASuccessSurvivesAFailedStepWhileItsSlotMoves(t *testing.T) {
	t.Parallel()
	cluster := redistest.StartCluster(t, 1, 1)
	admin := cluster.Client(t)
	for _, n := range cluster.Nodes {
		n.Do("SCRIPT", "LOAD", scripts.Complete.Source())
		n.Do("SCRIPT", "LOAD", scripts.Success.Source())
	}
	for _, period := range []time.Duration{time.Millisecond, 10 * time.Minute} {
		for _, fault := range []failedStep{{1, false}, {1, true}, {2, false}, {2, true}, {3, false}, {3, true}} {
			key := fmt.Sprint("job ", period, fault.step, fault.ran)
			client := cluster.Client(t)
			client.AddHook(&fault)
			h, err := newLocker(t, distlock.Config{TTL: time.Hour, NodeTimeout: testTimeout}, client).Acquire(background, key)
			require.NoError(t, err)
			cluster.StartMove(key, cluster.Nodes[0], cluster.Nodes[1])
			recorded := func() bool { return admin.Get(background, "{"+key+"}:success").Val() == h.Token() }

			require.ErrorIs(t, h.Complete(background, period), distlock.ErrUnavailable, key)
			require.True(t, recorded() || admin.PTTL(background, key).Val() > 30*time.Minute, "%s: a waiter could miss the success", key)
			require.NoError(t, h.Complete(background, period), key)
			require.True(t, recorded(), key)
			require.LessOrEqual(t, admin.PTTL(background, key).Val(), period, key)
		}
	}
}

// A failedStep is a hook that fails one of the scripts that have a single key.
type failedStep struct {
	step int  // counts down to the script that fails
	ran  bool // the node runs it first
}

func (*failedStep) DialHook(next redis.DialHook) redis.DialHook { return next }

func (f *failedStep) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		alone := func(ctx context.Context, cmds []redis.Cmder) error { return next(ctx, cmds[0]) }
		return f.ProcessPipelineHook(alone)(ctx, []redis.Cmder{cmd})
	}
}

func (f *failedStep) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, cmds []redis.Cmder) error {
		cmd := cmds[0]
		if cmd.Name() != "evalsha" || cmd.Args()[2] != 1 {
			return next(ctx, cmds)
		}
		if f.step--; f.step != 0 {
			return next(ctx, cmds)
		}
		if f.ran {
			_ = next(ctx, []redis.Cmder{redis.NewCmd(ctx, cmd.Args()...)})
		}
		return redis.ErrClosed // after which the request is not sent again
	}
}
