package topology_test

import (
	"context"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/internal/topology"
)

// This test fails if a new version of go-redis keeps its hooks elsewhere. Locks still work then, but slower.
func TestAClientIsBareUntilItGetsAHook(t *testing.T) {
	addr := redistest.ClosedAddr(t)
	for name, open := range map[string]func() redis.UniversalClient{
		"plain": func() redis.UniversalClient { return redis.NewClient(&redis.Options{Addr: addr}) },
		"Sentinel": func() redis.UniversalClient {
			return redis.NewFailoverClient(&redis.FailoverOptions{MasterName: "m", SentinelAddrs: []string{addr}})
		},
		"Cluster": func() redis.UniversalClient {
			return redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{addr}})
		},
	} {
		t.Run(name, func(t *testing.T) {
			for _, onServer := range []bool{false, true} {
				client, server := open(), redistest.NewClient(t, addr)
				bareness := topology.Of(client).BarenessOf(server)
				require.True(t, bareness.IsBare())
				if onServer {
					server.AddHook(redistest.IdleHook{})
				} else {
					client.AddHook(redistest.IdleHook{})
				}
				require.False(t, bareness.IsBare())
				require.NoError(t, client.Close())
			}
		})
	}
}

func TestOtherCodeOfTheProgramMakesAClientNotBare(t *testing.T) {
	addr := redistest.ClosedAddr(t)
	plain := redistest.NewClient(t, addr)
	require.False(t, topology.Of(cache{plain}).BarenessOf(plain).IsBare(), "a wrapper")
	require.False(t, topology.Of(plain).BarenessOf(nil).IsBare(), "an unknown server")
	for name, o := range map[string]*redis.Options{
		"Limiter":             {Limiter: struct{ redis.Limiter }{}},
		"OnConnect":           {OnConnect: func(context.Context, *redis.Conn) error { return nil }},
		"CredentialsProvider": {CredentialsProvider: func() (_, _ string) { return "", "" }},
		"CredentialsProviderContext": {
			CredentialsProviderContext: func(context.Context) (_, _ string, _ error) { return "", "", nil },
		},
	} {
		o.Addr = addr
		client := redis.NewClient(o)
		require.False(t, topology.Of(client).BarenessOf(client).IsBare(), name)
		require.NoError(t, client.Close())
	}
}
