package locker_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/single"
)

// dialWithoutDNS fails as go-redis's own dialer does, but asks no name server.
func dialWithoutDNS(ctx context.Context, network, addr string) (net.Conn, error) {
	refuse := func(context.Context, string, string) (net.Conn, error) { return nil, errors.New("no name server") }
	return (&net.Dialer{Resolver: &net.Resolver{PreferGo: true, Dial: refuse}}).DialContext(ctx, network, addr)
}

func TestAPasswordInTheAddressOfAClientIsInNoErrorEventOrFinding(t *testing.T) {
	clients := map[string]func(addr string) redis.UniversalClient{
		"plain": func(addr string) redis.UniversalClient {
			return redis.NewClient(&redis.Options{Addr: addr, Dialer: dialWithoutDNS, DialerRetries: 1, MaxRetries: -1})
		},
		"Unix socket": func(addr string) redis.UniversalClient {
			return redis.NewClient(&redis.Options{Network: "unix", Addr: addr, DialerRetries: 1, MaxRetries: -1})
		},
		"own dialer": func(addr string) redis.UniversalClient {
			dial := func(_ context.Context, _, addr string) (net.Conn, error) {
				return nil, fmt.Errorf("no tunnel to %s", addr)
			}
			return redis.NewClient(&redis.Options{Addr: addr, Dialer: dial, DialerRetries: 1, MaxRetries: -1})
		},
		"Cluster": func(addr string) redis.UniversalClient {
			return redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{addr, addr + "/0"}, Dialer: dialWithoutDNS, DialerRetries: 1})
		},
		"Ring": func(addr string) redis.UniversalClient {
			return redis.NewRing(&redis.RingOptions{Addrs: map[string]string{addr: addr}, Dialer: dialWithoutDNS, DialerRetries: 1})
		},
		"Sentinel": func(addr string) redis.UniversalClient {
			return redis.NewFailoverClient(&redis.FailoverOptions{
				MasterName: "main", SentinelAddrs: []string{addr, addr + "/0"}, Dialer: dialWithoutDNS, DialerRetries: 1, MaxRetries: -1,
			})
		},
	}
	closed := redistest.ClosedAddr(t)
	host, _, _ := net.SplitHostPort(closed)
	for kind, newClient := range clients {
		for i, addr := range []string{
			"redis://app:Zq1@" + closed, "rediss://:Zq1@Zq2/Zq3 Zq4: Zq5\n@" + closed, "redis://Zq1@" + host,
			"app:Zq1 Zq2@" + closed, "app:Zq1/Zq2@" + host, "Zq1@" + closed,
			closed + ",password=Zq1 Zq2,ssl=True", "redis://app:Zq1@" + closed + "?password=Zq2@Zq3",
			"redis://" + closed + "?auth=Zq1", "redis://app:Zq1", // The last is what a list with commas leaves of a URL.
		} {
			t.Run(fmt.Sprint(kind, i), func(t *testing.T) {
				t.Parallel()
				client := newClient(addr)
				defer client.Close()
				require.NotContains(t, allThatIsSaidOf(t, client), "Zq")
			})
		}
	}
}

// allThatIsSaidOf returns the errors, events and findings of a Locker whose client reaches no server.
func allThatIsSaidOf(t *testing.T, client redis.UniversalClient) string {
	var mu sync.Mutex
	var said strings.Builder
	note := func(values ...any) {
		mu.Lock()
		defer mu.Unlock()
		for _, value := range values {
			fmt.Fprintf(&said, "%+v\n", value)
			for err, _ := value.(error); err != nil; err = errors.Unwrap(err) { // as error trackers do
				fmt.Fprintln(&said, err)
			}
		}
	}
	hook := func(e distlock.Event) { note(e.Err, e.Vote.Node, e.Vote.Server, e.Vote.Err) }
	locker, err := single.New(client, distlock.Config{
		KeyPrefix: "app:", NodeTimeout: time.Second, Trace: &distlock.Trace{Vote: hook, Attempt: hook, Warning: hook},
	})
	require.NoError(t, err)
	_, err = locker.TryAcquire(t.Context(), "job")
	require.ErrorIs(t, err, distlock.ErrUnavailable)
	note(err)
	note(locker.Inspect(t.Context(), "job"))
	note(locker.List(t.Context(), ""))
	findings, err := locker.Check(t.Context())
	for _, f := range findings {
		note(f.Node, f.Server, f.Problem, f.Remedy)
	}
	note(err, locker.Close())
	mu.Lock()
	defer mu.Unlock()
	return said.String()
}

func TestThePathOfASocketKeepsItsAtSign(t *testing.T) {
	path := t.TempDir() + "/redis@6379/socket"
	client := redis.NewClient(&redis.Options{Addr: path, DialerRetries: 1, MaxRetries: -1})
	defer client.Close()
	said := allThatIsSaidOf(t, client)
	require.Contains(t, said, path)
	require.NotContains(t, said, "***")
}
