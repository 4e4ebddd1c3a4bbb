//go:build integration

package scenario_test

import (
	"context"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/chaos/report"
	"github.com/lilith/distlock/internal/chaos/proxy"
	"github.com/lilith/distlock/internal/chaos/scenario"
	"github.com/lilith/distlock/internal/scripts"
)

// A holder whose extension gets no answer has not learnt that its key is deleted, so it releases a lease that
// is held. In both cases below, that release cannot tell what became of the key, and rightly returns nil.
func TestAPlayIsRepeatedIfTheHolderIsNotToldOfItsLoss(t *testing.T) {
	t.Parallel()
	cfg := distlock.Config{TTL: 2 * time.Second, DriftFactor: 0.25}
	leaseEnd := sync.OnceValue(func() time.Time { return time.Now().Add(cfg.TTL * 4 / 5) }) // from the first request
	var isReplyLost atomic.Bool
	for name, fate := range map[string]func(script string) proxy.Fate{
		"the answers come after the end of the lease": func(script string) proxy.Fate {
			if end := leaseEnd(); is(script, scripts.Extend) || is(script, scripts.Release) {
				time.Sleep(time.Until(end))
			}
			return proxy.Forward
		},
		"the release is sent twice": func(script string) proxy.Fate {
			switch {
			case is(script, scripts.Extend):
				return proxy.Busy
			case is(script, scripts.Release) && !isReplyLost.Swap(true):
				return proxy.LoseReply
			}
			return proxy.Forward
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			setup := withGate(t, setupOf(t, chaos.StartEmbedded, 1, cfg), func(request []string) proxy.Fate {
				if len(request) > scripts.FirstKey && strings.HasSuffix(request[scripts.FirstKey], "key-deleted.1:lock") {
					return fate(request[1])
				}
				return proxy.Forward
			})
			requireOutcomes(t, setup, map[string]report.Outcome{"key-deleted": report.NeedsFencing})
		})
	}
}

// is reports whether the argument of EVAL or EVALSHA stands for a script.
func is(word string, script *scripts.Script) bool {
	return word == script.SHA() || word == script.Source()
}

// withGate returns a Setup in which the actors' requests to the only node pass gate.
func withGate(t *testing.T, setup scenario.Setup, gate func(request []string) proxy.Fate) scenario.Setup {
	t.Helper()
	start := setup.Start
	setup.Start = func(prefix string) (*scenario.Cluster, error) {
		c, err := start(prefix)
		if err != nil {
			return nil, err
		}
		node := c.Logins[0].Addr
		p, err := proxy.New(func(ctx context.Context) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", node)
		}, nil)
		require.NoError(t, err)
		t.Cleanup(p.Close)
		p.SetDown(false)
		p.SetGate(gate)
		c.Logins[0].Addr = p.Addr()
		return c, nil
	}
	return setup
}
