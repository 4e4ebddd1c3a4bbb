//go:build integration

package docs_test

import (
	"testing"
	"time"

	_ "github.com/ncruces/go-sqlite3/driver"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/memory"
)

// The first owner loses its lease after its read, and writes between the read and the write of the second.
func TestRedisRefusesALateWrite(t *testing.T) {
	server := redistest.Start(t)
	var locks memory.Server
	locker, err := locks.Locker(distlock.Config{TTL: time.Hour})
	require.NoError(t, err)
	pausedOwner := func(amount int64) (resume func() error) {
		read, resumed, result := make(chan struct{}), make(chan struct{}), make(chan error)
		client := server.Client()
		client.AddHook(afterRead(func() { close(read); <-resumed }))
		go func() { result <- restock(t.Context(), locker, client, amount) }()
		<-read
		return func() error { close(resumed); return <-result }
	}
	first := pausedOwner(100)
	locks.Delete("lock:stock")
	second := pausedOwner(5)
	late := first()
	require.NoError(t, second())
	require.ErrorContains(t, late, "STALE")
	require.NoError(t, restock(t.Context(), locker, server.Client(), 2))
	require.Equal(t, "7", server.Do("HGET", "stock", "count"))
}

func TestRedisRefusesAWriteWithoutAFencingToken(t *testing.T) {
	locker := newLocker(t, distlock.Config{NoFencing: true})
	require.ErrorContains(t, restock(t.Context(), locker, redistest.Start(t).Client(), 1), "NOFENCE")
}
