//go:build integration

package situations_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/auth"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/internal/transport"
)

// This file has the features of go-redis that the connection of the watch for restarts could disturb.

func askAside(aside *transport.Aside, client *redis.Client) (any, error) {
	return aside.Run(background, background, transport.Of(client), scripts.Watch.EvalOn("k", "1 0 0"), false)
}

func TestAFailedLoginOfTheWatchLeavesTheClientsCacheOn(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	client := redistest.Connect(t, &redis.Options{
		Addr: s.Addr(), ReadTimeout: time.Second, Protocol: 3, ClientSideCacheConfig: &redis.ClientSideCacheConfig{MaxEntries: 10},
	})
	s.Do("SET", "cached", "value")
	s.Freeze()
	_, err := askAside(new(transport.Aside), client)
	s.Thaw()
	require.Error(t, err)
	require.NotErrorIs(t, err, redis.Nil)
	awaitCachedRead(t, s, client)
}

func TestAFullServerLeavesTheClientsCacheOn(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	client := redistest.Connect(t, &redis.Options{
		Addr: s.Addr(), ReadTimeout: testTimeout, MaxRetries: -1,
		Protocol: 3, ClientSideCacheConfig: &redis.ClientSideCacheConfig{MaxEntries: 10},
	})
	s.Do("SET", "cached", "value")
	require.NoError(t, client.ConfigSet(background, "maxclients", "1").Err())
	_, err := askAside(new(transport.Aside), client)
	require.NoError(t, client.ConfigSet(background, "maxclients", "100").Err())
	require.Error(t, err)
	awaitCachedRead(t, s, client)
}

func awaitCachedRead(t *testing.T, s *redistest.Server, client *redis.Client) {
	t.Helper()
	await(t, "a read comes from the cache", func() bool {
		s.ForgetRequests()
		return client.Get(background, "cached").Val() == "value" && s.Requests()["get"] == 0
	})
}

// A tokenStream provides credentials that a test can renew.
type tokenStream struct{ listeners sync.Map }

func (s *tokenStream) Subscribe(l auth.CredentialsListener) (auth.Credentials, auth.UnsubscribeFunc, error) {
	s.listeners.Store(l, nil)
	return auth.NewBasicCredentials("app", "secret"), func() error { s.listeners.Delete(l); return nil }, nil
}

func (s *tokenStream) renew() {
	for l := range s.listeners.Range {
		l.(auth.CredentialsListener).OnNext(auth.NewBasicCredentials("app", "secret"))
	}
}

func TestTheWatchTakesNoReplyToNewCredentialsForItsAnswer(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	s.Do("ACL", "SETUSER", "app", "on", ">secret", "~*", "+@all")
	var tokens tokenStream
	client := redistest.Connect(t, &redis.Options{Addr: s.Addr(), ReadTimeout: testTimeout, StreamingCredentialsProvider: &tokens})
	var aside transport.Aside
	defer aside.Close()
	for range 20 {
		answer, err := askAside(&aside, client)
		require.NoError(t, err)
		require.IsType(t, []any{}, answer)
		tokens.renew()
		time.Sleep(10 * time.Millisecond)
	}
}

func TestTheWatchGivesOnConnectTheProtocolOfTheClient(t *testing.T) {
	t.Parallel()
	var reply any
	client := redistest.Connect(t, &redis.Options{
		Addr: redistest.Start(t).Addr(), ReadTimeout: testTimeout,
		OnConnect: func(ctx context.Context, conn *redis.Conn) (err error) {
			reply, err = conn.Do(ctx, "config", "get", "maxmemory").Result()
			return err
		},
	})
	require.NoError(t, second(askAside(new(transport.Aside), client)))
	require.IsType(t, map[any]any{}, reply)
}
