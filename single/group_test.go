package single_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/single"
)

// BenchmarkAcquireAll acquires and releases free keys on a server with a round trip of 5 ms. Ten keys
// should take at most three times as long as one.
func BenchmarkAcquireAll(b *testing.B) {
	link := redistest.NewLink(b, redistest.Start(b).Addr(), 5*time.Millisecond)
	l, err := single.New(link.Client(), distlock.Config{})
	require.NoError(b, err)
	defer l.Close()
	for _, n := range []int{1, 10, 100, 1024} {
		keys := make([]string, n)
		for i := range keys {
			keys[i] = fmt.Sprint("item:", i)
		}
		pair := func(b *testing.B) (acquiring time.Duration) {
			start := time.Now()
			g, err := l.AcquireAll(b.Context(), keys)
			acquiring = time.Since(start)
			require.NoError(b, err)
			require.NoError(b, g.Release(b.Context()))
			return acquiring
		}
		b.Run(fmt.Sprint("keys=", n), func(b *testing.B) {
			pair(b) // connects and loads the scripts
			var acquiring time.Duration
			for b.Loop() {
				acquiring += pair(b)
			}
			b.ReportMetric(acquiring.Seconds()*1000/float64(b.N), "ms/acquire")
		})
	}
}
