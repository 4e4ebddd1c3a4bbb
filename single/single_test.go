package single

import (
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/node"
	"github.com/lilith/distlock/internal/test/redistest"
)

// A Locker pauses for the waiters of other processes only if its Store says that they poll.
func TestWaitersPollOnlyBehindARing(t *testing.T) {
	_, clients := redistest.Minis(t, 1)
	ring := redis.NewRing(&redis.RingOptions{})
	defer ring.Close()
	require.True(t, (&store{node.New(ring, 0, distlock.Config{})}).Polls())
	require.False(t, (&store{node.New(clients[0], 0, distlock.Config{})}).Polls())
}
