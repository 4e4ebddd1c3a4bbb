package single_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/single"
)

// configs are settings with different costs.
var configs = map[string]distlock.Config{"fencing": {}, "no fencing": {NoFencing: true}}

// The bounds have a margin of a tenth. go-redis makes a third of the allocations, and more on a socket,
// because it checks the socket before each use.
func TestAnUncontendedLockTakesFewAllocations(t *testing.T) {
	for name, cfg := range configs {
		t.Run(name, func(t *testing.T) {
			l, err := single.New(redistest.Instant(t), cfg)
			require.NoError(t, err)
			require.LessOrEqual(t, redistest.Allocations(t, l), 66.0)
		})
		t.Run(name+", on a socket", func(t *testing.T) {
			l, err := single.New(redistest.Start(t).Client(), cfg)
			require.NoError(t, err)
			require.LessOrEqual(t, redistest.Allocations(t, l), 80.0)
		})
	}
}

func TestAnUncontendedLockTakesTwoRequests(t *testing.T) {
	server := redistest.Start(t)
	for name, cfg := range configs {
		t.Run(name, func(t *testing.T) {
			cfg.NodeTimeout = 10 * time.Second // prevents retries on a busy machine
			l, err := single.New(server.Client(), cfg)
			require.NoError(t, err)
			redistest.Pair(t, l)
			server.ForgetRequests()
			ctx := t.Context()
			for range 100 {
				h, err := l.Acquire(ctx, "job")
				require.NoError(t, err)
				require.NoError(t, h.Release(ctx))
			}
			requests := server.Requests()
			require.Equal(t, 200, requests["evalsha"])
			require.Zero(t, requests["eval"], "the node has cached the scripts")
		})
	}
}

func BenchmarkUncontended(b *testing.B) {
	for name, cfg := range configs {
		l, err := single.New(redistest.Instant(b), cfg)
		require.NoError(b, err)
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				redistest.Pair(b, l)
			}
		})
	}
}
