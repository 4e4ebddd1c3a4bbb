//go:build integration

package situations_test

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

type (
	clientOptions = redis.UniversalOptions
	dialer        = func(ctx context.Context, network, addr string) (net.Conn, error)

	embedsInterface struct{ redis.UniversalClient }
	embedsClient    struct{ *redis.Client }
	embedsWrapper   struct{ *embedsInterface }
)

// A kind of deployment is a topology, optionally followed by "+" and a wrapper of its clients.
var (
	topologies   = []string{"plain", "redlock", "Cluster", "Ring", "Sentinel"}
	commonKinds  = slices.Concat(topologies, []string{"plain+nested", "plain+async"})
	wrappedKinds = []string{
		"plain+value", "plain+pointer", "plain+nested", "plain+concrete", "plain+blocking", "plain+async",
		"redlock+value", "redlock+async", "Cluster+pointer", "Cluster+blocking", "Cluster+async",
		"Ring+nested", "Sentinel+concrete",
	}
)

// clusterArgs give a lone node an address, and start replication without a delay.
var clusterArgs = []string{"--cluster-announce-ip", "127.0.0.1", "--repl-diskless-sync-delay", "0"}

func wrapClient(t *testing.T, wrapper string, client redis.UniversalClient) redis.UniversalClient {
	var err error
	switch wrapper {
	case "":
	case "value":
		client = embedsInterface{client}
	case "pointer":
		client = &embedsInterface{client}
	case "nested":
		client = embedsInterface{embedsWrapper{&embedsInterface{client}}}
	case "concrete":
		client = embedsClient{client.(*redis.Client)}
	case "blocking":
		client, err = client.AutoPipeline()
	case "async":
		client, err = client.AsyncAutoPipeline()
	default:
		require.FailNow(t, "unknown wrapper", wrapper)
	}
	require.NoError(t, err)
	return client
}

// A deployment is the servers of a Locker. Each of its masters stores every lock.
type deployment struct {
	topology, wrapper string
	masters, replicas []*redistest.Server
	sentinels         redistest.Sentinels
}

func startDeployment(t *testing.T, kind string, replicated bool) *deployment {
	d := new(deployment)
	d.topology, d.wrapper, _ = strings.Cut(kind, "+")
	switch {
	case d.topology == "Cluster" && replicated:
		cluster := redistest.StartCluster(t, 1, 1, clusterArgs...)
		d.masters, d.replicas = cluster.Nodes[:1], cluster.Nodes[1:]
		cluster.Replicate(d.replicas[0], d.masters[0])
		cluster.AwaitReplication()
		return d
	case d.topology == "Cluster":
		d.masters = redistest.StartCluster(t, 1, 0, clusterArgs...).Nodes
	case d.topology == "redlock":
		d.masters = redistest.StartN(t, 3)
	default:
		d.masters = redistest.StartN(t, 1)
	}
	if replicated {
		d.replicas = redistest.StartN(t, len(d.masters))
		for i, replica := range d.replicas {
			replica.Follow(d.masters[i])
		}
	}
	if d.topology == "Sentinel" {
		d.sentinels = redistest.StartSentinels(t, 1, d.masters[0], never)
	}
	return d
}

// inParallel runs a slow test once for each name.
func inParallel(t *testing.T, names []string, test func(t *testing.T, name string)) {
	t.Parallel()
	for _, name := range names {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, name)
		})
	}
}

// onKinds runs a slow test on a new deployment of each kind.
func onKinds(t *testing.T, kinds []string, test func(*testing.T, *deployment)) {
	inParallel(t, kinds, func(t *testing.T, kind string) { test(t, startDeployment(t, kind, false)) })
}

// clients returns a new client for each master.
func (d *deployment) clients(t *testing.T, o clientOptions, hooks ...redis.Hook) (clients []redis.UniversalClient) {
	for _, master := range d.masters {
		var client redis.UniversalClient
		o.Addrs = []string{master.Addr()}
		switch d.topology {
		case "Cluster":
			client = redis.NewClusterClient(o.Cluster())
		case "Sentinel":
			o.Addrs, o.MasterName = d.sentinels.Addrs(), redistest.MasterName
			client = redis.NewFailoverClient(o.Failover())
		case "Ring":
			client = redis.NewRing(&redis.RingOptions{
				Addrs: map[string]string{"a": master.Addr()}, Dialer: o.Dialer,
				ReadTimeout: o.ReadTimeout, WriteTimeout: o.WriteTimeout,
				PoolSize: o.PoolSize, MaxActiveConns: o.MaxActiveConns, ContextTimeoutEnabled: o.ContextTimeoutEnabled,
				CredentialsProviderContext: o.CredentialsProviderContext,
			})
		default:
			client = redis.NewClient(o.Simple())
		}
		t.Cleanup(func() { _ = client.Close() })
		for _, hook := range hooks {
			client.AddHook(hook)
		}
		clients = append(clients, wrapClient(t, d.wrapper, client))
	}
	return clients
}

// locker returns a Locker with clients of its own.
func (d *deployment) locker(t *testing.T, cfg distlock.Config, o clientOptions, hooks ...redis.Hook) *distlock.Locker {
	return newLocker(t, cfg, d.clients(t, o, hooks...)...)
}

// via returns a dialer that reaches each master at the address that relay returns for it.
func (d *deployment) via(relay func(master string) string) dialer {
	relays := make(map[string]string)
	for _, master := range d.masters {
		relays[master.Addr()] = relay(master.Addr())
	}
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		if relayed, ok := relays[addr]; ok {
			addr = relayed
		}
		return new(net.Dialer).DialContext(ctx, network, addr)
	}
}

func (d *deployment) atDistance(t *testing.T, roundTrip time.Duration) dialer {
	return d.via(func(master string) string { return redistest.NewLink(t, master, roundTrip).Addr() })
}

func (d *deployment) do(args ...any) {
	for _, master := range d.masters {
		master.Do(args...)
	}
}

// copies returns how many of the servers have key.
func copies(key string, servers ...*redistest.Server) (n int) {
	for _, s := range servers {
		n += len(s.Do("KEYS", key).([]any)) // unlike EXISTS, it is never redirected
	}
	return n
}

// freeze stops the servers until thaw is called or the test ends.
func freeze(t *testing.T, servers ...*redistest.Server) (thaw func()) {
	for _, s := range servers {
		s.Freeze()
	}
	thaw = func() {
		for _, s := range servers {
			s.Thaw()
		}
	}
	t.Cleanup(thaw)
	return thaw
}

// patientConfig has times that a loaded machine does not reach.
func patientConfig() distlock.Config {
	return distlock.Config{TTL: time.Hour, NodeTimeout: 5 * time.Second}
}

func boundedContext(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	t.Cleanup(cancel)
	return ctx
}

func await(t *testing.T, what string, condition func() bool) {
	t.Helper()
	require.Eventually(t, condition, testTimeout, 10*time.Millisecond, what)
}

// whenAvailable repeats call while it fails with ErrUnavailable, and returns its last result.
func whenAvailable(call func() error) error {
	for began := time.Now(); ; time.Sleep(5 * time.Millisecond) {
		if err := call(); !errors.Is(err, distlock.ErrUnavailable) || time.Since(began) > testTimeout {
			return err
		}
	}
}

func mustLock(t *testing.T, l *distlock.Locker, key string, opts ...distlock.Option) *distlock.Handle {
	t.Helper()
	h, err := l.WaitForLock(background, key, testTimeout, opts...)
	require.NoError(t, err)
	return h
}

// requireRenewal waits until each lease has been extended twice. The first extension may have
// been in flight before the call.
func requireRenewal(t *testing.T, handles ...*distlock.Handle) {
	t.Helper()
	var before []distlock.Info
	for _, h := range handles {
		t.Cleanup(func() { _ = h.Release(background) })
		before = append(before, h.Info())
	}
	for i, h := range handles {
		await(t, "renewals", func() bool { return !h.IsHeld() || h.Info().Extensions >= before[i].Extensions+2 })
		require.NoError(t, h.Err())
	}
}

// A waitLog has, for each key, why a caller last had to wait.
type waitLog struct{ reasons sync.Map }

func logWaits(cfg *distlock.Config) *waitLog {
	w := new(waitLog)
	cfg.Trace = &distlock.Trace{Waiting: func(e distlock.Event) { w.reasons.Store(e.Key, e.Err) }}
	return w
}

func (w *waitLog) is(key string, reason error) bool {
	err, ok := w.reasons.Load(key)
	return ok && errors.Is(err.(error), reason)
}

// startWaiter returns when a new caller waits for the held key. The caller keeps the lock.
func (w *waitLog) startWaiter(ctx context.Context, t *testing.T, l *distlock.Locker, key string) <-chan error {
	t.Helper()
	w.reasons.Delete(key)
	result := inBackground(func() error { return second(l.WaitForLock(ctx, key, 2*testTimeout)) })
	await(t, "the caller waits", func() bool { return w.is(key, distlock.ErrHeld) })
	return result
}

func inBackground(call func() error) <-chan error {
	result := make(chan error, 1)
	go func() { result <- call() }()
	return result
}

// requireEachOperation uses each operation of a Locker, and a notification from another one.
func requireEachOperation(t *testing.T, d *deployment, cfg distlock.Config, hooks ...redis.Hook) {
	if d.topology != "Ring" { // whose waiters poll
		cfg.RetryDelay, cfg.MaxRetryDelay = never, never
	}
	waits, ctx := logWaits(&cfg), boundedContext(t)
	l, other := d.locker(t, cfg, clientOptions{}, hooks...), d.locker(t, cfg, clientOptions{}, hooks...)
	for key, next := range map[string]*distlock.Locker{"hand-over": l, "notification": other} {
		h, err := l.TryAcquire(ctx, key)
		require.NoError(t, err)
		require.NoError(t, h.Extend(ctx, 2*time.Hour))
		locked, err := other.IsLocked(ctx, key)
		require.NoError(t, err)
		require.True(t, locked)
		result := waits.startWaiter(ctx, t, next, key)
		time.Sleep(200 * time.Millisecond) // a waiter that is still subscribing needs no notification
		require.NoError(t, h.Release(ctx))
		require.NoError(t, <-result, key)
	}
	for _, locker := range []*distlock.Locker{l, other} {
		ran, err := locker.Once(ctx, "job", time.Hour, noWork)
		require.NoError(t, err)
		require.Equal(t, locker == l, ran)
	}
}
