package client

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/chaos/history"
)

func TestAKeyIsInUseUntilTheWorkersNextAcquisition(t *testing.T) {
	var ops pendingOps
	old, fresh := []string{"old-1", "old-2"}, []string{"new-1"}
	require.False(t, ops.uses(old))
	acquire := history.Op{Kind: history.OpAcquire, Worker: 1, Key: "old-2"}
	ops.begin(acquire)
	require.True(t, ops.uses(old))
	ops.end(acquire)
	ops.begin(history.Op{Kind: history.OpRelease, Worker: 1, Key: "old-2"})
	require.True(t, ops.uses(old), "the worker may still hold the lock")

	ops.begin(history.Op{Kind: history.OpAcquire, Worker: 2, Key: "old-1"})
	ops.begin(history.Op{Kind: history.OpAcquire, Worker: 1, Key: "new-1"})
	require.True(t, ops.uses(old), "the other worker")
	ops.begin(history.Op{Kind: history.OpAcquire, Worker: 2, Key: "new-1"})
	require.False(t, ops.uses(old))
	require.True(t, ops.uses(fresh))

	require.Len(t, ops.abandon(), 3)
	require.False(t, ops.uses(fresh), "the client has ended")
}

func TestEachLeaseOfAGroupHasItsOwnPendingRelease(t *testing.T) {
	var ops pendingOps
	first := history.Op{Kind: history.OpRelease, Worker: 1, Token: "a"}
	second := history.Op{Kind: history.OpRelease, Worker: 1, Token: "b"}
	ops.begin(first)
	ops.begin(second)
	ops.end(second)
	require.Equal(t, []history.Op{first}, ops.abandon())
}
