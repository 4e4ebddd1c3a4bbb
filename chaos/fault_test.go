package chaos_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/chaos/history"
)

func TestFaults(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	for _, c := range []struct {
		fault  chaos.Fault
		text   string
		row    history.Row
		breaks history.Assumption
	}{
		{chaos.Crash{Node: 1}, "crash of node 1", history.NodeCrash, ""},
		{chaos.Forget{Node: 1}, "crash with memory lost of node 1", history.CrashMemoryLost, history.KeptMemory},
		{chaos.StayDown{Node: 1, Down: second}, "delayed restart (1s, memory kept) of node 1", history.DelayedRestart, ""},
		{
			chaos.StayDown{Node: 1, Down: second, With: chaos.Empty},
			"delayed restart (1s, memory empty) of node 1",
			history.DelayedRestart, history.KeptMemory,
		},
		{chaos.Remember{Node: 1}, "snapshot of node 1", history.OlderData, ""},
		{chaos.GoBack{Node: 1}, "restart on older data of node 1", history.OlderData, history.KeptMemory},
		{chaos.Freeze{Node: 1}, "freeze of node 1", history.NodeFrozen, ""},
		{chaos.PowerCut{Nodes: chaos.SetOf(0, 2)}, "power cut (memory kept) on nodes 0, 2", history.NodeCrash, ""},
		{
			chaos.PowerCut{Nodes: chaos.SetOf(1), With: chaos.Empty},
			"power cut (memory empty) on nodes 1",
			history.CrashMemoryLost, history.KeptMemory,
		},
		{chaos.Slow{Node: 2, By: 50 * ms}, "slow (50ms) on node 2", history.SlowNode, ""},
		{chaos.Cut{Node: 2}, "partition (both ways) of node 2", history.Partition, ""},
		{chaos.Cut{Node: 2, Way: chaos.ToNode}, "partition (requests) of node 2", history.Partition, ""},
		{
			chaos.Partitioned{Nodes: chaos.SetOf(4, 0), Way: chaos.FromNode},
			"partition (replies) of nodes 0, 4",
			history.Partition, "",
		},
		{chaos.LoseReplies{Node: 2, Count: 3}, "3 replies lost on node 2", history.ReplyLost, ""},
		{chaos.CutReplies{Node: 2, Count: 3}, "3 replies cut short on node 2", history.ResetMidReply, ""},
		{chaos.Deaden{Node: 2}, "half-open connections on node 2", history.HalfOpen, ""},
		{chaos.JumpClock{Node: 2, By: 5 * ms}, "clock forward (5ms) on node 2", history.ClockForward, history.SoundClocks},
		{chaos.JumpClock{Node: 2, By: -5 * ms}, "clock back (5ms) on node 2", history.ClockBackward, ""},
		{
			chaos.JumpClocks{Nodes: chaos.SetOf(0, 1), By: 5 * ms},
			"clocks forward (5ms) on nodes 0, 1",
			history.ClockForward, history.SoundClocks,
		},
		{chaos.SkewClock{Node: 2, Rate: 2}, "clock rate 2 on node 2", history.ClockRate, history.SoundClocks},
		{chaos.SkewClock{Node: 2, Rate: 0.5}, "clock rate 0.5 on node 2", history.ClockRate, ""},
		{chaos.SkewClock{Node: 2, Rate: 1.004}, "clock rate 1.004 on node 2", history.ClockRate, ""},
		{chaos.Pause{Client: 3}, "pause of client 3", history.ClientPause, ""},
		{chaos.Pause{Client: 3, In: history.OpWrite}, "pause in write of client 3", history.ClientPause, ""},
		{chaos.Kill{Client: 3, In: history.OpRenew}, "crash in renew of client 3", history.HolderCrash, ""},
		{chaos.FlushAll{Node: 2}, "FLUSHALL on node 2", history.KeysLost, history.KeptMemory},
		{chaos.DeleteLock{Node: 2, Pick: 9}, "DEL of a lock on node 2", history.KeysLost, history.KeptMemory},
		{chaos.Evict{Node: 2, Pick: 9}, "eviction of a key on node 2", history.KeysLost, history.KeptMemory},
		{chaos.Usurp{Node: 2}, "hash under a lock's name on node 2", history.WrongType, ""},
		{chaos.Usurp{Node: 2, Overwrite: true}, "lock overwritten with a hash on node 2", history.WrongType, history.KeptMemory},
		{chaos.Suffer{Node: 2, From: chaos.IsReadOnly}, "READONLY on node 2", history.ReadOnly, ""},
		{chaos.Suffer{Node: 2, From: chaos.IsLoading}, "LOADING on node 2", history.Loading, ""},
		{chaos.Suffer{Node: 2, From: chaos.IsFull}, "OOM on node 2", history.OutOfMemory, ""},
		{chaos.Suffer{Node: 2, From: chaos.HasMisconf}, "MISCONF on node 2", history.Misconf, ""},
		{chaos.Suffer{Node: 2, From: chaos.WantsPassword}, "NOAUTH on node 2", history.AuthFailure, ""},
		{chaos.Suffer{Node: 2, From: chaos.ForbidsScripts}, "NOPERM on node 2", history.AuthFailure, ""},
		{chaos.Suffer{Node: 2, From: chaos.BadCertificate}, "a bad certificate on node 2", history.TLSFailure, ""},
		{chaos.FlushScripts{Node: 2}, "SCRIPT FLUSH on node 2", history.NoScript, ""},
	} {
		require.Equal(t, c.text, c.fault.String())
		require.Equal(t, c.row, c.fault.Row(), c.text)
		require.Equal(t, c.breaks, c.fault.Breaks(), c.text)
		same := c.fault
		require.True(t, same == c.fault, "%s must be comparable", c.text)
	}
}

func TestKindsCoverAllRows(t *testing.T) {
	t.Parallel()
	have := make(map[history.Row]bool)
	for _, k := range chaos.Kinds() {
		have[k.Row] = true
	}
	for _, row := range history.Rows() {
		require.True(t, have[row], row)
	}
}

func TestFaultOnAMissingTargetIsUnsupported(t *testing.T) {
	t.Parallel()
	w := newRecordingWorld(1, 1)
	for _, f := range []chaos.Fault{
		chaos.Crash{Node: 1},
		chaos.Freeze{Node: -1},
		chaos.Slow{Node: 1},
		chaos.SkewClock{Node: 1},
		chaos.Evict{Node: 1},
		chaos.Pause{Client: 1},
		chaos.Kill{Client: 1},
		chaos.PowerCut{Nodes: chaos.SetOf(0, 1)},
	} {
		_, err := f.Inject(t.Context(), w)
		require.ErrorIs(t, err, chaos.ErrUnsupported, "%v", f)
	}
}

func TestNodeSet(t *testing.T) {
	t.Parallel()
	s := chaos.SetOf(4, 0, 63)
	require.Equal(t, []int{0, 4, 63}, s.List())
	require.Equal(t, 3, s.Len())
	require.True(t, s.Has(63))
	require.False(t, s.Has(1))
	require.Equal(t, "0, 4, 63", s.String())
}
