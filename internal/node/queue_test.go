package node_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/node"
	"github.com/lilith/distlock/internal/test/redistest"
)

// pipelines records the requests that a client sends, by pipeline. It holds them back until open is called.
type pipelines struct {
	arrived chan []redis.Cmder
	gate    chan struct{}
	open    func()
}

func recordPipelines(client *redis.Client) *pipelines {
	p := &pipelines{arrived: make(chan []redis.Cmder, 10_000), gate: make(chan struct{})}
	p.open = sync.OnceFunc(func() { close(p.gate) })
	client.AddHook(p)
	return p
}

func (p *pipelines) DialHook(next redis.DialHook) redis.DialHook { return next }

func (p *pipelines) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		p.hold([]redis.Cmder{cmd})
		return next(ctx, cmd)
	}
}

func (p *pipelines) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, cmds []redis.Cmder) error {
		p.hold(cmds)
		return next(ctx, cmds)
	}
}

func (p *pipelines) hold(cmds []redis.Cmder) {
	if strings.HasPrefix(cmds[0].Name(), "eval") {
		p.arrived <- cmds
		<-p.gate
	}
}

func TestRequestsShareAPipelineUnderLoad(t *testing.T) {
	t.Parallel()
	const requests = 1000
	client := redistest.Start(t).Client()
	n := newNode(t, client)
	requireGranted(t, n.Do(background, node.Inspect(request("")))) // so that no request is sent twice
	sent := recordPipelines(client)
	defer sent.open()
	answered := make(chan node.Reply, requests)
	for range requests {
		n.Start(background, node.Inspect(request("")), func(r node.Reply) { answered <- r })
	}
	sent.open()
	for range requests {
		requireGranted(t, <-answered)
	}
	require.Less(t, len(sent.arrived), requests/4)
}

func TestWorkersEndWhenTheyAreIdle(t *testing.T) {
	t.Parallel()
	n := newNode(t, redistest.Start(t).Client())
	answered := make(chan string, 100)
	for range cap(answered) {
		n.Start(background, node.Inspect(request("")), func(node.Reply) { answered <- goroutine() })
	}
	workers := make(map[string]bool)
	for range cap(answered) {
		workers[<-answered] = true
	}
	eventually(t, func() bool {
		stacks := make([]byte, 16<<20)
		all := string(stacks[:runtime.Stack(stacks, true)])
		for worker := range workers {
			if strings.Contains(all, worker) {
				return false
			}
		}
		return true
	})
}

// goroutine returns how a list of stacks names the goroutine that calls it: "goroutine 7 ".
func goroutine() string {
	stack := make([]byte, 64)
	name, _, _ := strings.Cut(string(stack[:runtime.Stack(stack, false)]), "[")
	return name
}

// Connections may hang one by one, as when a load balancer has forgotten some of them.
func TestARequestThatHangsDoesNotStopOthers(t *testing.T) {
	t.Parallel()
	over, arrived := make(chan struct{}), make(chan struct{}, 1000)
	n := newMockNode(t, func(request []string) string {
		if request[3] == "hangs" {
			arrived <- struct{}{}
			<-over
		}
		return "*4\r\n$0\r\n\r\n:-2\r\n:0\r\n:-1\r\n"
	})
	t.Cleanup(func() { close(over) })
	hanging := request("")
	hanging.Key = "hangs"
	for range 10 { // fewer than the client has connections
		n.Start(background, node.Inspect(hanging), func(node.Reply) {})
		<-arrived // alone in its pipeline
		answered := make(chan node.Reply, 1)
		n.Start(background, node.Inspect(request("")), func(r node.Reply) { answered <- r })
		select {
		case r := <-answered:
			requireGranted(t, r)
		case <-time.After(testTimeout / 2): // shorter than the node timeout
			require.Fail(t, "a request waits for those that hang")
		}
	}
}

// Callers come and leave in any order, and connections break. Each request must get one answer, which is its own.
func TestEachRequestIsAnsweredOnce(t *testing.T) {
	t.Parallel()
	const callers, rounds = 40, 25
	proxy := redistest.NewProxy(t, redistest.Start(t).Addr())
	n := open(proxy.Client())
	seed := redistest.Seed(t)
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
				case distlock.Granted:
					granted.Add(1)
					if owner := n.Do(background, node.Inspect(req)); owner.Err == nil && owner.Owner != req.Token {
						t.Errorf("%s was granted to %s, and its owner is %q", req.Key, req.Token, owner.Owner)
					}
				case distlock.Unreachable: // it was cancelled, or two connections broke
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
