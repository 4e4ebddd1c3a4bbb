package redlock_test

import (
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/redlock"
)

func TestNewRejectsInvalidQuorums(t *testing.T) {
	client, other := redistest.NewClient(t, redistest.ClosedAddr(t)), redistest.NewClient(t, redistest.ClosedAddr(t))
	ring := redis.NewRing(&redis.RingOptions{Addrs: map[string]string{"a": redistest.ClosedAddr(t)}})
	defer ring.Close()
	guarded := distlock.Config{TTL: time.Second, RestartGuard: time.Second}
	for name, c := range map[string]struct {
		clients []redis.UniversalClient
		cfg     distlock.Config
		text    string
	}{
		"no client":      {nil, distlock.Config{}, "empty"},
		"too many":       {make([]redis.UniversalClient, 513), distlock.Config{}, "513 clients, but the limit is 512"},
		"a nil client":   {[]redis.UniversalClient{client, nil, other}, distlock.Config{}, "clients[1] is nil"},
		"a nil pointer":  {[]redis.UniversalClient{client, (*redis.Client)(nil)}, distlock.Config{}, "clients[1] is nil"},
		"a client twice": {[]redis.UniversalClient{client, other, client}, distlock.Config{}, "clients[0] and clients[2]"},
		"a bad config":   {[]redis.UniversalClient{client}, distlock.Config{TTL: -1}, "Config.TTL"},
		"a guarded ring": {[]redis.UniversalClient{ring}, guarded, "Config.RestartGuard"},
	} {
		_, err := redlock.New(c.clients, c.cfg)
		require.ErrorIs(t, err, distlock.ErrInvalidArgument, name)
		require.ErrorContains(t, err, c.text, name)
	}
}
