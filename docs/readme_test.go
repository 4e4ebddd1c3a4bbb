package docs_test

import (
	"context"
	"errors"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/redlock"
	"github.com/lilith/distlock/single"
)

func readmeLock(ctx context.Context, addr string, export func(context.Context) error) error {
	client := redis.NewClient(&redis.Options{Addr: addr}) // your go-redis v9 client
	locker, err := single.New(client, distlock.Config{})
	if err != nil {
		return err
	}
	defer locker.Close() // before the process exits
	return locker.Do(ctx, "export", func(ctx context.Context) error {
		return export(ctx) // the lock is renewed meanwhile; ctx ends if it is lost
	})
}

func readmeQuorum(ctx context.Context, a, b, c *redis.Client, export func(context.Context) error) error {
	locker, err := redlock.New([]redis.UniversalClient{a, b, c}, distlock.Config{})
	if err != nil {
		return err
	}
	defer locker.Close()
	return locker.Do(ctx, "export", export)
}

// exportOn returns an export that requires the lock on each server, and then fails with errExport.
func exportOn(t *testing.T, servers ...*redistest.Server) func(context.Context) error {
	return func(context.Context) error {
		for _, s := range servers {
			require.NotNil(t, s.Do("GET", "export"))
		}
		return errExport
	}
}

var errExport = errors.New("the export has run")

func TestTheReadmesLockOnOneRedis(t *testing.T) {
	s := redistest.Start(t)
	require.ErrorIs(t, readmeLock(t.Context(), s.Addr(), exportOn(t, s)), errExport)
	s.Await(func() bool { return s.Do("GET", "export") == nil })
}

func TestTheReadmesQuorumOutvotesAServer(t *testing.T) {
	s := redistest.StartN(t, 3)
	s[2].Do("CONFIG", "SET", "maxmemory", 1)
	require.ErrorIs(t, readmeQuorum(t.Context(), s[0].Client(), s[1].Client(), s[2].Client(), exportOn(t, s[:2]...)), errExport)
}
