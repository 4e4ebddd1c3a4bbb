//go:build integration

package situations_test

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/auth"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/advice/remedy"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/internal/transport"
)

var aclLine = regexp.MustCompile(`ACL SETUSER [^)]*`)

func runPrintedACLLine(t *testing.T, server *redistest.Server, text string) {
	t.Helper()
	line := aclLine.FindString(text)
	require.NotEmpty(t, line, text)
	require.Less(t, len(line), 500)
	var command []any
	for word := range strings.FieldsSeq(line) {
		command = append(command, strings.Trim(word, "'"))
	}
	server.Do(command...)
}

// An administrator pastes the line from the error. Then locks work, and waiters are notified.
func TestThePermissionsInAnErrorAreSufficient(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	for i, key := range []string{
		"job", "myapp:job", "{user:7}:mail", "it's", "a[b]*", "odd}key", "with space", "ä\n(",
		strings.Repeat("k", 9999),
	} {
		t.Run(fmt.Sprintf("%.20s", key), func(t *testing.T) {
			t.Parallel()
			user := fmt.Sprint("user", i)
			server.Do("ACL", "SETUSER", user, "on", ">secret")
			client := redis.NewClient(&redis.Options{Addr: server.Addr(), Username: user, Password: "secret"})
			t.Cleanup(func() { _ = client.Close() })
			cfg := distlock.Config{
				NodeTimeout: 5 * time.Second, RetryDelay: never, MaxRetryDelay: never, RestartGuard: 30 * time.Second,
			}
			_, err := newLocker(t, cfg, client).TryAcquire(background, key)
			require.ErrorIs(t, err, distlock.ErrRejected)
			runPrintedACLLine(t, server, err.Error())

			cfg.RestartGuard = 0 // the server has just started
			owner, waiter := newLocker(t, cfg, client), newLocker(t, cfg, client)
			h, err := owner.Acquire(background, key)
			require.NoError(t, err)
			require.NoError(t, h.Extend(background, time.Hour))
			got := make(chan error, 1)
			go func() { got <- lockOnce(waiter, key) }() // it does not poll
			server.Await(func() bool { return server.Do("EXISTS", scripts.QueueKey(key)) == int64(1) })
			require.NoError(t, h.Release(background))
			require.NoError(t, <-got)
		})
	}
}

// A tokenService provides credentials in both of the ways that may cost a request, and counts those.
type tokenService struct{ requests atomic.Int64 }

func (s *tokenService) fetch(context.Context) (user, password string, err error) {
	s.requests.Add(1)
	return "app", "secret", nil
}

func (s *tokenService) Subscribe(auth.CredentialsListener) (auth.Credentials, auth.UnsubscribeFunc, error) {
	s.requests.Add(1)
	return auth.NewBasicCredentials("app", "secret"), func() error { return nil }, nil
}

func TestAdviceAsksNoTokenServiceForTheUser(t *testing.T) {
	t.Parallel()
	var service tokenService
	addr := redistest.ClosedAddr(t)
	for _, o := range []*redis.Options{
		{Addr: addr, CredentialsProviderContext: service.fetch}, {Addr: addr, StreamingCredentialsProvider: &service},
	} {
		client := redis.NewClient(o)
		defer client.Close()
		line := func(denial string) string {
			return remedy.NewGrant(t.Context(), transport.Of(client), errors.New(denial)).Remedy("job", 0)
		}
		require.Contains(t, line("NOPERM this user has no permissions to run the 'evalsha' command"), "SETUSER '<user>' ")
		require.Contains(t, line("NOPERM User app has no permissions to run the 'evalsha' command"), "SETUSER app ")
	}
	require.Zero(t, service.requests.Load())
}

func TestThePermissionsCoverTheLoginOfEachClient(t *testing.T) {
	t.Parallel()
	server, master := redistest.Start(t), redistest.StartCluster(t, 1, 0).Nodes[0]
	plain := func(o redis.Options) redis.UniversalClient {
		o.Addr, o.Password = server.Addr(), "secret"
		return redis.NewClient(&o)
	}
	for user, client := range map[string]redis.UniversalClient{
		"named":    plain(redis.Options{Username: "named", DB: 1, ClientName: "shop"}),
		"provided": plain(redis.Options{CredentialsProvider: func() (string, string) { return "provided", "secret" }}),
		"hooked": plain(redis.Options{Username: "hooked", OnConnect: func(ctx context.Context, c *redis.Conn) error {
			return c.Echo(ctx, "hello").Err()
		}}),
		"ring": redis.NewRing(&redis.RingOptions{
			Addrs: map[string]string{"a": server.Addr()}, Username: "ring", Password: "secret", DB: 2,
			HeartbeatFrequency: never,
		}),
		"cluster": redis.NewClusterClient(&redis.ClusterOptions{
			Addrs: []string{master.Addr()}, Username: "cluster", Password: "secret",
			ReadOnly: true, ClientName: "shop",
		}),
	} {
		closedAfterCheck(t, client)
		t.Run(user, func(t *testing.T) {
			on := server
			if user == "cluster" {
				on = master
			}
			on.Do("ACL", "SETUSER", user, "on", ">secret")
			l := newLocker(t, checkConfig, client)
			findings, err := l.Check(background)
			require.NoError(t, err)
			require.Contains(t, requireFindingOf(t, findings, distlock.Unsafe, "NOPERM").Remedy, "SETUSER "+user)
			runPrintedACLLine(t, on, fmt.Sprint(lockOnce(l, "job")))
			require.NoError(t, lockOnce(l, "job"))
		})
	}
}
