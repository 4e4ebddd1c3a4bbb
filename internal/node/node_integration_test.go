//go:build integration

package node_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/node"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/internal/test/tier"
)

func TestAFailedReleaseIsRetried(t *testing.T) {
	t.Parallel()
	for name, release := range map[string]func(*node.Node, *redistest.Server){
		"the server refuses for a while": func(n *node.Node, s *redistest.Server) {
			s.Do("CONFIG", "SET", "min-replicas-to-write", 1)
			require.ErrorContains(t, n.Do(background, release(request("mine"))).Err, "NOREPLICAS")
			s.Do("CONFIG", "SET", "min-replicas-to-write", 0)
		},
		"the server hangs": func(n *node.Node, s *redistest.Server) {
			s.Freeze()
			require.Equal(t, backend.Unreachable, n.Do(background, release(shortRequest("mine"))).Outcome)
			s.Thaw()
		},
		"the server hangs, and a successor waits": func(n *node.Node, s *redistest.Server) {
			s.Freeze()
			r := n.Do(background, handOver(shortRequest("mine"), shortRequest("next")))
			require.Equal(t, backend.Unreachable, r.Released.Outcome)
			if r.MaySet {
				abandon(n, key, "next") // as its store does
			}
			s.Thaw()
		},
		"the context has ended": func(n *node.Node, _ *redistest.Server) {
			ctx, cancel := context.WithCancel(background)
			cancel()
			require.ErrorIs(t, n.Do(ctx, release(request("mine"))).Err, context.Canceled)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := redistest.Start(t)
			n := newNode(t, server.Client())
			requireGranted(t, n.Do(background, node.Acquire(request("mine"))))
			release(n, server)
			server.Await(func() bool { return server.Do("EXISTS", key) == int64(0) })
		})
	}
}

// In their order, the leftovers of the hung master would take more than a minute.
func TestCleanUpDoesNotWaitBehindAHungMaster(t *testing.T) {
	t.Parallel()
	cluster := redistest.StartCluster(t, 2, 0, "--cluster-node-timeout", "60000")
	healthy, hung := cluster.Nodes[0], cluster.Nodes[1]
	cluster.StartMove("hung", healthy, hung).Finish()
	n := newNode(t, cluster.Client(t))
	requireGranted(t, n.Do(background, node.Acquire(request("token"))))

	hung.Freeze()
	defer hung.Thaw()
	for i := range 8000 {
		abandon(n, "{hung}", strconv.Itoa(i))
	}
	healthy.Do("PEXPIRE", key, time.Hour.Milliseconds())
	abandon(n, key, "token")
	healthy.Await(func() bool { return healthy.Do("EXISTS", key) == int64(0) })
}

func TestARealServerRejectsAUserWithoutPermissions(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	for permissions, text := range map[string]string{
		"~* +@all -@scripting": "NOPERM",
		"~other:* +@all":       "", // the words differ from version to version
		"~* +@all -get":        "",
		"~* +@all -set":        "",
	} {
		args := []any{"ACL", "SETUSER", "worker", "reset", "on", ">secret"}
		for permission := range strings.FieldsSeq(permissions) {
			args = append(args, permission)
		}
		server.Do(args...)
		client := redistest.Connect(t, &redis.Options{Addr: server.Addr(), Username: "worker", Password: "secret"})
		r := newNode(t, client).Do(background, node.Acquire(request("mine")))
		require.True(t, r.Rejected, "%s: %v", permissions, r.Err)
		require.ErrorContains(t, r.Err, text)
	}
}

func TestAServerVotesOnceItHasBeenUpForTheGuard(t *testing.T) {
	t.Parallel()
	const guard = time.Second
	server := redistest.Start(t)
	n := newNode(t, server.Client())
	votes := func(n *node.Node) bool {
		return n.Do(background, node.Acquire(guarded("mine", guard))).Outcome == backend.Granted
	}
	eventually(t, func() bool { return votes(n) })
	server.Await(func() bool { return votes(newNode(t, server.Client())) }) // by the server's uptime alone

	server.Kill()
	killed := time.Now()
	server.Restart()
	eventually(t, func() bool { return votes(n) })
	require.GreaterOrEqual(t, time.Since(killed), guard)
}

func TestAClusterLocksWhileASlotMoves(t *testing.T) {
	t.Parallel()
	cluster := redistest.StartCluster(t, 2, 0)
	client := cluster.Client(t)
	n := newNode(t, client)
	requireLocks(t, n, client)
	requireGranted(t, n.Do(background, node.Acquire(request("mine"))))

	move := cluster.StartMove(key, cluster.Nodes[0], cluster.Nodes[1])
	move.MoveKeys(key) // the fencing counter stays, so that a script with both keys fails
	r := n.Do(background, inspect(request("")))
	require.Equal(t, "mine", r.Owner, "%v", r.Err)
	requireGranted(t, n.Do(background, extend(request("mine"))))
	require.Equal(t, backend.Refused, n.Do(background, node.Acquire(request("theirs"))).Outcome)

	r = n.Do(background, handOver(request("mine"), request("next")))
	requireGranted(t, *r.Released)
	require.Equal(t, backend.Unreachable, r.Outcome)
	require.False(t, r.Rejected, "%v", r.Err)

	r = n.Do(background, node.Acquire(request("next")))
	requireGranted(t, r)
	require.Positive(t, r.Counter)
	requireGranted(t, n.Do(background, release(request("next"))))
	after := n.Do(background, node.Acquire(request("last")))
	requireGranted(t, after)
	require.Greater(t, after.Counter, r.Counter)

	move.Finish()
	requireGranted(t, n.Do(background, release(request("last"))))
	require.Zero(t, client.Exists(background, key).Val())
}

// Callers come and leave in any order, and connections break. Each request must get one answer, which is its own.
func TestEachRequestIsAnsweredOnce(t *testing.T) {
	t.Parallel()
	const callers, rounds = 40, 25
	proxy := redistest.NewProxy(t, redistest.Start(t).Addr())
	n := open(proxy.Client())
	seed := tier.Seed(t)
	var done sync.WaitGroup
	var started, answered, granted atomic.Int64
	for caller := range callers {
		done.Go(func() {
			random := rand.New(rand.NewPCG(seed, uint64(caller)))
			for round := range rounds {
				req := request(fmt.Sprintf("token %d.%d", caller, round))
				req.Key = fmt.Sprintf("job %d.%d", caller, round)
				req.NodeTimeout += time.Duration(random.IntN(3)) * time.Second
				var r node.Reply
				switch random.IntN(4) {
				case 0:
					ctx, cancel := context.WithTimeout(background, time.Duration(random.IntN(1000))*time.Microsecond)
					r = n.Do(ctx, node.Acquire(req))
					cancel()
				case 1:
					r = n.Do(background, node.Acquire(req))
				default:
					started.Add(1)
					replies := make(chan node.Reply, 2)
					n.Start(background, node.Acquire(req), func(r node.Reply) { answered.Add(1); replies <- r })
					r = <-replies
				}
				switch r.Outcome {
				case backend.Granted:
					granted.Add(1)
					if owner := n.Do(background, inspect(req)); owner.Err == nil && owner.Owner != req.Token {
						t.Errorf("%s was granted to %s, and its owner is %q", req.Key, req.Token, owner.Owner)
					}
				case backend.Unreachable: // it was cancelled, or two connections broke
				default:
					t.Errorf("%s: %v, although the lock was free", req.Key, r.Outcome)
				}
				if random.IntN(50) == 0 {
					proxy.Reset()
				}
			}
		})
	}
	done.Wait()
	require.NoError(t, n.Close())
	require.Equal(t, started.Load(), answered.Load())
	require.Greater(t, granted.Load(), int64(callers*rounds/2))
}

func TestAnAcquisitionWithoutAnAnswerMaySetTheKey(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	n := newNode(t, server.Client())
	requireGranted(t, n.Do(background, node.Acquire(request("mine"))))
	requireGranted(t, n.Do(background, release(request("mine"))))
	server.Freeze()
	eventually(t, func() bool { return n.Do(background, node.Acquire(shortRequest("late"))).MaySet })
	server.Thaw()
	eventually(t, func() bool { return server.Do("GET", key) == "late" })
}

func TestThousandsOfRequestsAtOnceAreAllAnswered(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	for name, options := range map[string]redis.Options{
		"default settings": {},
		"MaxActiveConns":   {PoolSize: 2, MaxActiveConns: 2},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			options.Addr = server.Addr()
			n := newNode(t, redistest.Connect(t, &options))
			var requests sync.WaitGroup
			for i := range 2000 {
				requests.Go(func() {
					req := request("mine")
					req.Key = fmt.Sprint(name, i)
					r := n.Do(background, node.Acquire(req))
					if r.Outcome != backend.Granted {
						t.Errorf("%d: %v", i, r.Err)
					}
				})
			}
			requests.Wait()
		})
	}
}
