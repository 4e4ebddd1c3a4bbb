//go:build integration

package situations_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

// A hook that users add to their client, for a mock, for tracing or for metrics, has to see
// every request of the library.
type hook struct {
	reject  error        // if set, no command reaches the server
	scripts atomic.Int64 // that were seen
}

func (h *hook) DialHook(next redis.DialHook) redis.DialHook { return next }

func (h *hook) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		if h.see(cmd); h.reject != nil {
			cmd.SetErr(h.reject)
			return h.reject
		}
		return next(ctx, cmd)
	}
}

func (h *hook) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, cmds []redis.Cmder) error {
		for _, cmd := range cmds {
			if h.see(cmd); h.reject != nil {
				cmd.SetErr(h.reject)
			}
		}
		if h.reject != nil {
			return h.reject
		}
		return next(ctx, cmds)
	}
}

func (h *hook) see(cmd redis.Cmder) {
	if strings.HasPrefix(strings.ToLower(cmd.Name()), "eval") {
		h.scripts.Add(1)
	}
}

// clientsOfEachKind starts servers and returns clients of them.
var clientsOfEachKind = map[string]func(*testing.T) ([]*redistest.Server, []redis.UniversalClient){
	"plain": func(t *testing.T) ([]*redistest.Server, []redis.UniversalClient) {
		servers := redistest.StartN(t, 1)
		return servers, redistest.Clients(servers)
	},
	"quorum": func(t *testing.T) ([]*redistest.Server, []redis.UniversalClient) {
		servers := redistest.StartN(t, 3)
		return servers, redistest.Clients(servers)
	},
	"Cluster": func(t *testing.T) ([]*redistest.Server, []redis.UniversalClient) {
		cluster := redistest.StartCluster(t, 1, 0)
		return cluster.Nodes, []redis.UniversalClient{cluster.Client(t)}
	},
	"Ring": func(t *testing.T) ([]*redistest.Server, []redis.UniversalClient) {
		servers := redistest.StartN(t, 2)
		ring := redis.NewRing(&redis.RingOptions{Addrs: map[string]string{"a": servers[0].Addr(), "b": servers[1].Addr()}})
		t.Cleanup(func() { _ = ring.Close() })
		return servers, []redis.UniversalClient{ring}
	},
	"Sentinel": func(t *testing.T) ([]*redistest.Server, []redis.UniversalClient) {
		servers := redistest.StartN(t, 1)
		config := filepath.Join(t.TempDir(), "sentinel.conf")
		host, port, _ := strings.Cut(servers[0].Addr(), ":")
		require.NoError(t, os.WriteFile(config, fmt.Appendf(nil, "sentinel monitor locks %s %s 1\n", host, port), 0o600))
		client := redis.NewFailoverClient(&redis.FailoverOptions{
			MasterName: "locks", SentinelAddrs: []string{redistest.StartSentinel(t, config).Addr()},
		})
		t.Cleanup(func() { _ = client.Close() })
		return servers, []redis.UniversalClient{client}
	},
}

// scriptsRun returns how many scripts the servers have run.
func scriptsRun(servers []*redistest.Server) (n int64) {
	for _, s := range servers {
		for name, calls := range s.Requests() {
			if strings.HasPrefix(name, "eval") {
				n += int64(calls)
			}
		}
	}
	return n
}

func TestHooksSeeEveryRequest(t *testing.T) {
	t.Parallel()
	for name, start := range clientsOfEachKind {
		for _, reject := range []error{nil, errors.New("mock: unexpected command")} {
			t.Run(fmt.Sprintf("%s, mock %t", name, reject != nil), func(t *testing.T) {
				t.Parallel()
				servers, clients := start(t)
				h := &hook{reject: reject}
				for _, c := range clients {
					c.(interface{ AddHook(redis.Hook) }).AddHook(h)
				}
				cfg := distlock.Config{NodeTimeout: 5 * time.Second, MaxRetries: distlock.NoRetries}
				cfg.NoRecovery = name == "Ring" || name == "Cluster" // Their watch passes only the hooks of a node's client.
				l := newLocker(t, cfg, clients...)
				_, err := l.TryAcquire(background, "alone")
				if reject != nil && err == nil {
					t.Error("the mock rejects each command, and TryAcquire succeeds")
				} else if reject == nil {
					require.NoError(t, err)
				}
				var load sync.WaitGroup
				for i := range 20 {
					load.Go(func() {
						for j := range 10 {
							if h, err := l.Acquire(background, fmt.Sprintf("job:%d:%d", i%15, j)); err == nil {
								_ = h.Extend(background, time.Minute)
								_ = h.Release(background)
							}
						}
					})
				}
				load.Wait()
				_ = l.Close() // ends what runs in the background
				run, seen := scriptsRun(servers), h.scripts.Load()
				if reject != nil && run > 0 {
					t.Errorf("the mock rejects each command, and the servers have run %d scripts", run)
				}
				if run > seen {
					t.Errorf("the servers have run %d scripts, and the hook has seen %d", run, seen)
				}
			})
		}
	}
}
