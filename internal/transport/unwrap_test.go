//go:build integration

package transport_test

import (
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/internal/transport"
)

type (
	private interface{ redis.UniversalClient }
	service struct {
		*cache
		replica *redis.Client
	}
)

func TestTheClientInsideAWrapperIsFound(t *testing.T) {
	client, other := redistest.NewClient(t, redistest.ClosedAddr(t)), redistest.NewClient(t, redistest.ClosedAddr(t))
	auto, err := client.AutoPipeline()
	require.NoError(t, err)
	for _, wrapper := range []redis.UniversalClient{
		client,
		cache{client},
		&cache{client},
		struct{ *redis.Client }{client},
		struct{ private }{client},
		service{&cache{client}, other},
		auto,
		cache{auto},
	} {
		c := transport.Of(wrapper)
		require.Equal(t, transport.Plain, c.Kind, "%T", wrapper)
		require.Equal(t, client.Options().Addr, c.ServerName(nil), "%T", wrapper)
	}

	cycle := new(cache)
	cycle.UniversalClient = cycle
	for _, wrapper := range []redis.UniversalClient{
		cache{},
		service{replica: other},
		cache{(*redis.Client)(nil)},
		cycle,
		struct {
			private
			service
		}{client, service{cache: &cache{other}}},
	} {
		require.Equal(t, transport.Unknown, transport.Of(wrapper).Kind, "%T", wrapper)
	}
}
