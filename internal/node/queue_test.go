package node_test

import (
	"context"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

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
	redistest.Virtual(t, func(t *testing.T) {
		const requests = 1000
		client := redistest.Start(t).Client()
		n := newNode(t, client)
		requireGranted(t, n.Do(background, inspect(request("")))) // so that no request is sent twice
		sent := recordPipelines(client)
		defer sent.open()
		answered := make(chan node.Reply, requests)
		for range requests {
			n.Start(background, inspect(request("")), func(r node.Reply) { answered <- r })
		}
		sent.open()
		for range requests {
			requireGranted(t, <-answered)
		}
		require.Less(t, len(sent.arrived), requests/4)
	})
}

func TestWorkersEndWhenTheyAreIdle(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		n := newNode(t, redistest.Start(t).Client())
		answered := make(chan string, 100)
		for range cap(answered) {
			n.Start(background, inspect(request("")), func(node.Reply) { answered <- goroutine() })
		}
		workers := make(map[string]bool)
		for range cap(answered) {
			workers[<-answered] = true
		}
		eventually(t, func() bool {
			stacks := make([]byte, 1<<20)
			all := string(stacks[:runtime.Stack(stacks, true)])
			for worker := range workers {
				if strings.Contains(all, worker) {
					return false
				}
			}
			return true
		})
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
	redistest.Virtual(t, func(t *testing.T) {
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
		for range 7 { // fewer than a server gets flights
			n.Start(background, inspect(hanging), func(node.Reply) {})
			<-arrived // alone in its pipeline
			answered := make(chan node.Reply, 1)
			n.Start(background, inspect(request("")), func(r node.Reply) { answered <- r })
			select {
			case r := <-answered:
				requireGranted(t, r)
			case <-time.After(testTimeout / 2): // shorter than the node timeout
				require.Fail(t, "a request waits for those that hang")
			}
		}
	})
}
