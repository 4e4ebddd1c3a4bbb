package chaos

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAKeyIsInUseUntilTheWorkersNextAcquisition(t *testing.T) {
	var ops pendingOps
	old, fresh := []string{"old-1", "old-2"}, []string{"new-1"}
	require.False(t, ops.uses(old))
	acquire := Op{Kind: OpAcquire, Worker: 1, Key: "old-2"}
	ops.begin(acquire)
	require.True(t, ops.uses(old))
	ops.end(acquire)
	ops.begin(Op{Kind: OpRelease, Worker: 1, Key: "old-2"})
	require.True(t, ops.uses(old), "the worker may still hold the lock")

	ops.begin(Op{Kind: OpAcquire, Worker: 2, Key: "old-1"})
	ops.begin(Op{Kind: OpAcquire, Worker: 1, Key: "new-1"})
	require.True(t, ops.uses(old), "the other worker")
	ops.begin(Op{Kind: OpAcquire, Worker: 2, Key: "new-1"})
	require.False(t, ops.uses(old))
	require.True(t, ops.uses(fresh))

	require.Len(t, ops.abandon(), 3)
	require.False(t, ops.uses(fresh), "the client has ended")
}
