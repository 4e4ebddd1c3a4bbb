package quorum_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/advice/diagnose"
	"github.com/lilith/distlock/internal/assemble"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/internal/transport"
)

// A fixture has servers, each behind a proxy, and clients with default settings.
type fixture struct {
	t       *testing.T
	servers []*redistest.Server
	proxies []*redistest.Proxy
	clients []redis.UniversalClient // through the proxies
}

var background = context.Background()

func noWork(context.Context) error { return nil }

func newFixture(t *testing.T, n int) *fixture {
	t.Helper()
	r := &fixture{t: t, servers: redistest.StartN(t, n)}
	for _, s := range r.servers {
		p := redistest.NewProxy(t, s.Addr())
		r.proxies = append(r.proxies, p)
		r.clients = append(r.clients, p.Client())
	}
	return r
}

// locker returns a Locker on all servers, through the proxies.
func (r *fixture) locker(cfg distlock.Config) *distlock.Locker { return newLocker(r.t, r.clients, cfg) }

// newLocker returns a Locker on a Store of the clients. It is closed with the test.
func newLocker(tb testing.TB, clients []redis.UniversalClient, cfg distlock.Config) *distlock.Locker {
	tb.Helper()
	l, err := assemble.Locker(diagnose.NewStore(transport.OfAll(clients...), cfg), cfg)
	require.NoError(tb, err)
	tb.Cleanup(func() { redistest.Close(tb, l) })
	return l
}

// newClients returns new clients that connect to the servers directly.
func (r *fixture) newClients() []redis.UniversalClient { return redistest.Clients(r.servers) }

func (r *fixture) freeze(nodes ...int) {
	for _, i := range nodes {
		r.servers[i].Freeze()
		r.t.Cleanup(r.servers[i].Thaw)
	}
}

func (r *fixture) thaw(nodes ...int) {
	for _, i := range nodes {
		r.servers[i].Thaw()
	}
}

// value returns the value of "k" on the node.
func (r *fixture) value(node int) string {
	r.t.Helper()
	v, _ := r.servers[node].Do("get", "k").(string)
	return v
}

// requireEverywhere waits until every node has h's key. Then no grant is in flight.
func (r *fixture) requireEverywhere(h *distlock.Handle) {
	r.t.Helper()
	start := time.Now()
	for i, s := range r.servers {
		s.Await(func() bool {
			if r.value(i) == h.Token() {
				return true
			}
			if time.Since(start) > time.Second { // the node may have abstained
				_ = h.Extend(background, 0) // which repairs the node
			}
			return false
		})
	}
}

// requireGone waits until no node holds the key that the tests use, "k".
func (r *fixture) requireGone() {
	r.t.Helper()
	for i, s := range r.servers {
		s.Await(func() bool { return r.value(i) == "" })
	}
}

// expire deletes "k" on every node, as if it had expired.
func (r *fixture) expire() {
	for _, s := range r.servers {
		s.Do("del", "k")
	}
}

// warmUp makes every client connect. It tolerates timeouts, which occur on a busy machine.
func (r *fixture) warmUp(l *distlock.Locker) {
	r.t.Helper()
	for range 3 {
		h, err := l.WaitForLock(background, "warm", time.Minute)
		require.NoError(r.t, err)
		if err := h.Release(background); !errors.Is(err, distlock.ErrUnavailable) {
			require.NoError(r.t, err)
		}
	}
	require.Eventually(r.t, func() bool {
		status, _ := l.Inspect(background, "warm") // waits for every node
		return !slices.ContainsFunc(status.Votes, func(v distlock.Vote) bool { return v.Outcome == distlock.Unreachable })
	}, time.Minute, time.Millisecond)
}

// longTimeout has a node timeout that shows whether an operation waited for a hung node.
var longTimeout = distlock.Config{TTL: time.Minute, NodeTimeout: 20 * time.Second, MaxRetries: distlock.NoRetries}

// generous has a node timeout that only a hung node reaches.
var generous = distlock.Config{NodeTimeout: 10 * time.Second}

// requirePrompt requires that f takes a few round trips, and so waits for no timeout.
func requirePrompt(t *testing.T, f func()) {
	t.Helper()
	require.LessOrEqual(t, redistest.Took(t, f), 20*redistest.RoundTrip, "it waited for a hung node")
}

// onEachSize runs a test on virtual time, with one, three and five nodes.
func onEachSize(t *testing.T, f func(t *testing.T, r *fixture)) {
	for name, n := range map[string]int{"one node": 1, "three nodes": 3, "five nodes": 5} {
		redistest.RunVirtual(t, name, func(t *testing.T) {
			f(t, newFixture(t, n))
		})
	}
}
