package single_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/single"
)

// A repeated release succeeds if the key has another owner, because the first release may have deleted it. A
// repeated Complete must fail then, because the other owner runs the job again.
func TestARepeatedCompleteFailsIfTheKeyHasANewOwner(t *testing.T) {
	servers, clients := redistest.Minis(t, 1)
	l, err := single.New(clients[0], distlock.Config{NodeTimeout: 10 * time.Second})
	require.NoError(t, err)
	defer l.Close()
	h, err := l.Acquire(context.Background(), "k")
	require.NoError(t, err)

	servers[0].SetError("LOADING Redis is loading the dataset in memory")
	require.ErrorIs(t, h.Complete(context.Background(), time.Hour), distlock.ErrUnavailable)
	servers[0].SetError("")
	require.NoError(t, servers[0].Set("k", "another"))
	require.ErrorIs(t, h.Complete(context.Background(), time.Hour), distlock.ErrLost)

	value, err := servers[0].Get("k")
	require.NoError(t, err)
	require.Equal(t, "another", value)
}
