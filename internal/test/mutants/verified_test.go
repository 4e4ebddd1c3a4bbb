//go:build integration

package main

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/single"
)

// This is the program that --checks runs under Verify. It ignores the results of its calls, so that
// only Verify can fail it. Verify names just the first two violations, so the order of the steps matters.
func TestACorrectProgramIsVerified(t *testing.T) {
	ctx, cluster, recorder := t.Context(), chaos.Embedded(t, 1), chaos.NewRecorder()
	acquire := func(client, key string, opts ...distlock.Option) *distlock.Handle {
		locker, err := single.New(cluster.Dial()[0], distlock.Config{TTL: time.Minute, Trace: recorder.Trace(client)})
		require.NoError(t, err)
		t.Cleanup(func() { _ = locker.Close() })
		h, _ := locker.TryAcquire(ctx, key, opts...) // A nil Handle acts like a lost lease.
		return h
	}
	holder := acquire("holder", "lock")
	rival, reader := acquire("rival", "lock"), acquire("reader", "lock", distlock.WithShared())

	// Two leases are lost for longer than the second that Verify allows for late goroutines.
	deleted := acquire("victim", "deleted")
	require.NoError(t, cluster.Dial()[0].Del(ctx, "deleted").Err())
	_ = deleted.Extend(ctx, 0)
	expiring := acquire("sleeper", "expiring", distlock.WithTTL(time.Second))
	time.Sleep(time.Until(expiring.ValidUntil().Add(1500 * time.Millisecond)))

	_ = holder.Extend(ctx, 0)
	for _, h := range []*distlock.Handle{deleted, expiring, reader, rival, holder} {
		_ = h.Release(ctx)
	}
	_ = acquire("successor", "lock").Release(ctx)
	chaos.Verify(t, recorder)
}
