//go:build integration

package situations_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

// A Cluster refuses a script whose keys are in different slots. A group has no such limit.
func TestAGroupSpansTheSlotsAndMastersOfACluster(t *testing.T) {
	t.Parallel()
	cluster := redistest.StartCluster(t, 2, 0)
	const far = 924 // its key is in slot 16383, the only one of the second master
	var keys []string
	for i := range 1024 {
		keys = append(keys, fmt.Sprint("item:", i))
	}
	cfg := distlock.Config{TTL: never, NodeTimeout: testTimeout}
	client := cluster.Client(t)
	l := newLocker(t, cfg, client)

	g, err := l.AcquireAll(background, keys)
	require.NoError(t, err)
	require.EqualValues(t, 1, cluster.Nodes[1].Do("EXISTS", keys[far]))
	for _, key := range keys {
		require.Equal(t, g.Handle(key).Token(), client.Get(background, key).Val())
	}
	require.NoError(t, g.Extend(background, 0))
	require.NoError(t, g.Release(background))
	for _, key := range keys {
		require.Zero(t, client.Exists(background, key).Val())
	}

	forward, backward := keys[far-5:far+5], slices.Clone(keys[far-5:far+5])
	slices.Reverse(backward)
	var wg sync.WaitGroup
	for _, order := range [][]string{forward, backward} {
		l := newLocker(t, cfg, cluster.Client(t))
		wg.Go(func() {
			for range 10 {
				assert.NoError(t, l.DoAll(background, order, func(ctx context.Context, g *distlock.Group) error {
					return g.Extend(ctx, 0)
				}, distlock.WithWait(time.Minute)))
			}
		})
	}
	wg.Wait()
}
