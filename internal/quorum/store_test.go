package quorum_test

import (
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/quorum"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/internal/transport"
)

// A Locker pauses for the waiters of other processes only if its Store says that they poll.
func TestWaitersPollOnlyBehindARing(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		_, clients := redistest.Minis(t, 1)
		ring := redistest.NewRing(&redis.RingOptions{})
		defer ring.Close()
		require.False(t, quorum.New(transport.OfAll(ring), distlock.Config{}).Traits().CanNotify)
		require.True(t, quorum.New(transport.OfAll(clients[0]), distlock.Config{}).Traits().CanNotify)
	})
}
