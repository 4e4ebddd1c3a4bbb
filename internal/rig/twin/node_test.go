//go:build integration

package twin_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/rig/twin"
	"github.com/lilith/distlock/internal/scripts"
)

// A nodeTest sends commands to a node and checks the replies.
type nodeTest struct {
	*testing.T
	*twin.Node
}

func (n *nodeTest) want(want any, now time.Duration, args ...any) {
	n.Helper()
	value, err := n.Do(now, args)
	if wantErr, isErr := want.(error); isErr {
		require.ErrorIs(n, err, wantErr, "%v", args)
		return
	}
	require.NoError(n, err, "%v", args)
	require.Equal(n, want, value, "%v", args)
}

func newNodeTest(t *testing.T) *nodeTest { return &nodeTest{t, twin.New("run1", start)} }

func TestAKeyExistsThroughTheMillisecondOfItsDeadline(t *testing.T) {
	n := newNodeTest(t)
	n.want("OK", start+999*time.Microsecond, "set", "k", "v", "px", 10) // the deadline is a whole millisecond
	n.want(int64(10), start, "pttl", "k")
	last := start + 10*time.Millisecond
	n.want("v", last+999*time.Microsecond, "get", "k")
	n.want(int64(0), last, "pttl", "k")
	require.Equal(t, []twin.Key{{Name: "k", Type: "string", Value: "v", Deadline: last}}, n.Keys(last))
	require.Empty(t, n.Keys(last+time.Millisecond))
	n.want(redis.Nil, last+time.Millisecond, "get", "k")
	n.want(int64(-2), last, "pttl", "k") // the last access deleted it
}

func TestAClockThatJumpsBackRestoresKeysWithoutAnAccess(t *testing.T) {
	n := newNodeTest(t)
	n.want("OK", start, "set", "k", "v", "px", 10)
	n.want("OK", start, "set", "accessed", "v", "px", 10)
	late := start + time.Hour
	n.want(int64(-2), late, "pttl", "accessed")
	require.Empty(t, n.Keys(late), "Keys is not an access")
	n.want(int64(3600_010), start-time.Hour, "pttl", "k")
	n.want(redis.Nil, start, "get", "accessed")

	n.Expire(late)
	n.want(int64(-2), start, "pttl", "k")
}

func TestUptimeIsADifferenceOfWallClockSeconds(t *testing.T) {
	n := twin.New("run", 10*time.Second+900*time.Millisecond)
	require.EqualValues(t, 0, n.Uptime(10*time.Second+999*time.Millisecond))
	require.EqualValues(t, 1, n.Uptime(11*time.Second), "0.1 s after the start")
	require.EqualValues(t, -7, n.Uptime(3*time.Second))
	info, err := n.Do(70*time.Second, []any{"INFO", "server"})
	require.NoError(t, err)
	require.Contains(t, info, "run_id:run\r\n")
	require.Contains(t, info, "uptime_in_seconds:60\r\n")
}

func TestACrashedNodeReturnsErrDown(t *testing.T) {
	n := newNodeTest(t)
	n.Crash()
	require.True(t, n.Down())
	n.want(twin.ErrDown, start, "ping")
	n.Restart(start, twin.Kept)
	require.False(t, n.Down())
	n.want("PONG", start, "ping")
}

func TestARestartKeepsTheKeysOfItsMemory(t *testing.T) {
	for memory, want := range map[twin.Memory]any{twin.Kept: "new", twin.Lost: redis.Nil, twin.Older: "old"} {
		t.Run(memory.String(), func(t *testing.T) {
			n := newNodeTest(t)
			n.want("OK", start, "set", "k", "old")
			n.want("OK", start, "set", "short", "old", "px", 500)
			n.want("OK", start, "set", "brief", "old", "px", 1500)
			n.Snapshot(start)
			n.want("OK", start, "set", "k", "new")
			n.Crash()
			n.Restart(start+time.Second, memory)
			n.want(want, start+time.Second, "get", "k")
			n.want(redis.Nil, start+time.Second, "get", "short")
			n.want(redis.Nil, start+2*time.Second, "get", "brief")
		})
	}
}

func TestASnapshotCanBeLoadedTwice(t *testing.T) {
	n := newNodeTest(t)
	n.want("OK", start, "set", "k", "old")
	n.Snapshot(start)
	for range 2 {
		n.want("OK", start, "set", "k", "new")
		n.Restart(start, twin.Older)
		n.want("old", start, "get", "k")
	}
}

func TestASnapshotKeepsSortedSets(t *testing.T) {
	n := newNodeTest(t)
	n.want(int64(1), start, "zadd", "q", 1, "one")
	n.Snapshot(start)
	n.want(int64(1), start, "zadd", "q", 0, "two")
	n.want(int64(0), start, "zadd", "q", 2, "two")
	n.want([]any{"one", "two"}, start, "zrange", "q", 0, -1)
	n.want(int64(1), start, "zrem", "q", "one")
	n.Restart(start, twin.Older)
	n.want([]any{"one"}, start, "zrange", "q", 0, -1)
}

func TestPublishReturnsTheNumberOfReceivers(t *testing.T) {
	n := newNodeTest(t)
	n.want(int64(0), start, "publish", "channel", "message")
	n.Published = func(channel, message string) int { return len(channel) + len(message) }
	n.want(int64(14), start, "publish", "channel", "message")
}

func TestOlderMemoryWithoutASnapshotIsEmpty(t *testing.T) {
	n := newNodeTest(t)
	n.want("OK", start, "set", "k", "v")
	n.Restart(start, twin.Older)
	n.want(redis.Nil, start, "get", "k")
}

func TestARestartStartsANewProcess(t *testing.T) {
	n := newNodeTest(t)
	n.want(scripts.Inspect.SHA(), start, "script", "load", scripts.Inspect.Source())
	first := n.RunID()
	n.Restart(start+time.Hour, twin.Kept)
	require.Len(t, n.RunID(), 40)
	require.NotEqual(t, first, n.RunID())
	require.EqualValues(t, 0, n.Uptime(start+time.Hour))
	_, err := n.Do(start, []any{"evalsha", scripts.Inspect.SHA(), 2, "k", "f"})
	require.True(t, redis.HasErrorPrefix(err, "NOSCRIPT"), "%v", err)

	again := twin.New(first, start)
	again.Restart(start, twin.Lost)
	require.Equal(t, n.RunID(), again.RunID(), "run_ids must be reproducible")
}

func TestEvict(t *testing.T) {
	n := newNodeTest(t)
	n.want("OK", start, "set", "k", "v")
	require.True(t, n.Evict(start, "k"))
	require.False(t, n.Evict(start, "k"))
	n.want(redis.Nil, start, "get", "k")
}

func TestExpiredKeysAreDeleted(t *testing.T) {
	n := newNodeTest(t)
	for i := range 10_000 {
		now := start + time.Duration(i)*time.Millisecond
		n.want("OK", now, "set", fmt.Sprint(i), "", "px", 100)
	}
	require.Less(t, n.Size(), 300)
	value, err := n.Do(start, []any{"scan", 0, "count", 10})
	require.NoError(t, err)
	require.Len(t, value.([]any)[1], len(n.Keys(start)))
}

func TestMisuseIsNotAnErrorReply(t *testing.T) {
	n := newNodeTest(t)
	for _, args := range [][]any{
		nil,
		{7},
		{"get", 1.5},
		{"EVAL", "return undefined", 0},
		{"EVAL", "leaked = 1", 0},
		{"EVAL", "return string.format('%d', 1)", 0},
		{"script", "load", "no Lua"},
		{"script", "kill"},
		{"keys", "a*"},
	} {
		_, err := n.Do(start, args)
		require.ErrorContains(t, err, "twin: ")
		require.False(t, redis.HasErrorPrefix(err, ""), "%v", err)
	}
	require.Panics(t, func() { twin.New("not a run_id", 0) })
}

func TestFailWithLastsUntilFail(t *testing.T) {
	n := twin.New("run", start)
	n.FailWith("ERR old {command}", "get")
	_, err := n.Do(start, []any{"GET", "k"})
	require.EqualError(t, err, "ERR old get")
	require.True(t, redis.HasErrorPrefix(err, "old get"))
	_, err = n.Do(start, []any{"set", "k", "v"})
	require.NoError(t, err)
	n.FailWith("BUSY")
	_, err = n.Do(start, []any{"set", "k", "v"})
	require.EqualError(t, err, "BUSY")
	n.Restart(start+time.Second, twin.Kept)
	_, err = n.Do(start, []any{"get", "k"})
	require.EqualError(t, err, "BUSY", "a restart does not end it")
	n.Fail(nil)
	value, err := n.Do(start+time.Second, []any{"get", "k"})
	require.NoError(t, err)
	require.Equal(t, "v", value)
}
