//go:build integration

package server_test

import (
	"context"
	"errors"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/internal/scripts"
)

func trouble(t *testing.T, n chaos.Node, what chaos.Trouble) {
	t.Helper()
	require.NoError(t, n.Trouble(t.Context(), what))
}

// requireSilent requires that no data arrives for 100 ms.
func requireSilent(t *testing.T, conn interface {
	io.Reader
	SetReadDeadline(t time.Time) error
},
) {
	t.Helper()
	require.NoError(t, conn.SetReadDeadline(time.Now().Add(100*time.Millisecond)))
	_, err := conn.Read(make([]byte, 1))
	require.ErrorIs(t, err, os.ErrDeadlineExceeded)
	require.NoError(t, conn.SetReadDeadline(time.Now().Add(longTimeout)))
}

func TestFrozenNodeExecutesRequestsLater(t *testing.T) {
	t.Parallel()
	onEach(t, func(t *testing.T, c *chaos.Cluster) {
		n := c.Nodes()[0]
		open, waiting := connection(t, n), connection(t, n)
		send(t, open, "SET k 0\r\n")
		expect(t, open, "+OK\r\n")
		require.NoError(t, n.Freeze(t.Context()))
		require.NoError(t, n.Freeze(t.Context()))
		send(t, waiting, "INCR count\r\n")
		requireSilent(t, waiting)
		_, err := n.Do(t.Context(), "PING")
		require.ErrorContains(t, err, "frozen")

		// Requests are executed even if their connection was closed meanwhile.
		send(t, open, "APPEND k 1\r\nAPPEND k 2\r\n")
		require.NoError(t, open.Close())
		fresh := connection(t, n)
		send(t, fresh, "SET fresh 1\r\n")
		require.NoError(t, fresh.Close())

		require.NoError(t, n.Thaw(t.Context()))
		require.NoError(t, n.Thaw(t.Context()))
		expect(t, waiting, ":1\r\n")
		eventually(t, func() bool { return do(t, n, "GET", "k") == "012" })
		eventually(t, func() bool { return do(t, n, "GET", "fresh") == "1" })
	})
}

func TestCrashEndsAFreeze(t *testing.T) {
	t.Parallel()
	onRestartable(t, func(t *testing.T, c *chaos.Cluster) {
		n := c.Nodes()[0]
		require.NoError(t, n.Freeze(t.Context()))
		lost := connection(t, n)
		send(t, lost, "SET lost 1\r\n")
		require.NoError(t, n.Crash(t.Context()))
		require.NoError(t, n.Start(t.Context(), chaos.Kept))
		require.NoError(t, client(t, n).Ping(t.Context()).Err())
		require.Nil(t, do(t, n, "GET", "lost"))
	})
}

func TestDelaysDoNotAddUp(t *testing.T) {
	t.Parallel()
	onEach(t, func(t *testing.T, c *chaos.Cluster) {
		const delay, requests = 200 * time.Millisecond, 200
		n := c.Nodes()[0]
		trouble(t, n, chaos.Trouble{Delay: delay})
		conn := connection(t, n)
		start := time.Now()
		send(t, conn, strings.Repeat("INCR k\r\n", requests))
		expect(t, conn, ":1\r\n:2\r\n:3\r\n")
		require.GreaterOrEqual(t, time.Since(start), delay)
		expect(t, conn, ":4\r\n:5\r\n:6\r\n:7\r\n:8\r\n:9\r\n:10\r\n")
		_, err := readFull(conn, make([]byte, 89*len(":11\r\n")+101*len(":100\r\n")))
		require.NoError(t, err)
		require.Less(t, time.Since(start), requests*delay/2)
		trouble(t, n, chaos.Trouble{})
	})
}

func TestDroppedRequestsAreNotExecuted(t *testing.T) {
	t.Parallel()
	onEach(t, func(t *testing.T, c *chaos.Cluster) {
		n := c.Nodes()[0]
		conn := connection(t, n)
		send(t, conn, "PING\r\n")
		expect(t, conn, "+PONG\r\n")
		trouble(t, n, chaos.Trouble{DropRequests: true})
		send(t, conn, "SET k 1\r\n")
		requireSilent(t, conn)
		require.Error(t, shortTimeoutClient(t, n).Ping(t.Context()).Err())
		trouble(t, n, chaos.Trouble{})
		send(t, conn, "SET k 2\r\n") // this connection has lost data, so it stays silent
		requireSilent(t, conn)
		require.Nil(t, do(t, n, "GET", "k"))
		require.NoError(t, client(t, n).Ping(t.Context()).Err())

		heal(t, c)
		_, err := conn.Read(make([]byte, 1))
		require.Error(t, err)
		require.NotErrorIs(t, err, os.ErrDeadlineExceeded)
	})
}

func TestRequestsAreExecutedIfRepliesAreDropped(t *testing.T) {
	t.Parallel()
	onEach(t, func(t *testing.T, c *chaos.Cluster) {
		n := c.Nodes()[0]
		conn := connection(t, n)
		trouble(t, n, chaos.Trouble{DropReplies: true})
		send(t, conn, "SET k 1\r\n")
		eventually(t, func() bool { return do(t, n, "GET", "k") == "1" })
		requireSilent(t, conn)
		trouble(t, n, chaos.Trouble{})
		send(t, conn, "SET k 2\r\n")
		eventually(t, func() bool { return do(t, n, "GET", "k") == "2" })
		requireSilent(t, conn)
	})
}

func TestHalfOpenConnectionsAreSilentUntilTheyAreReset(t *testing.T) {
	t.Parallel()
	onEach(t, func(t *testing.T, c *chaos.Cluster) {
		n := c.Nodes()[0]
		old, subscriber := connection(t, n), connection(t, n)
		send(t, old, "PING\r\n")
		expect(t, old, "+PONG\r\n")
		send(t, subscriber, "SUBSCRIBE c\r\n")
		expect(t, subscriber, "*3\r\n$9\r\nsubscribe\r\n$1\r\nc\r\n:1\r\n")

		trouble(t, n, chaos.Trouble{HalfOpen: true})
		send(t, old, "SET k 1\r\n")
		requireSilent(t, old)
		require.EqualValues(t, 1, do(t, n, "PUBLISH", "c", "m"))
		requireSilent(t, subscriber)
		fresh := connection(t, n)
		send(t, fresh, "GET k\r\n")
		expect(t, fresh, "$-1\r\n")

		trouble(t, n, chaos.Trouble{})
		for _, conn := range []io.Reader{old, subscriber} {
			_, err := conn.Read(make([]byte, 1))
			require.Error(t, err)
			require.NotErrorIs(t, err, os.ErrDeadlineExceeded)
		}
		send(t, fresh, "PING\r\n")
		expect(t, fresh, "+PONG\r\n")
	})
}

func TestRequestsAreExecutedIfRepliesAreLost(t *testing.T) {
	t.Parallel()
	onEach(t, func(t *testing.T, c *chaos.Cluster) {
		n := c.Nodes()[0]
		trouble(t, n, chaos.Trouble{LoseReplies: 2})
		client := client(t, n)
		// Each request uses a new connection, whose handshake is not counted.
		require.Error(t, client.Incr(t.Context(), "k").Err())
		require.Equal(t, "1", do(t, n, "GET", "k"))
		require.Error(t, client.Incr(t.Context(), "k").Err())
		require.Equal(t, "2", do(t, n, "GET", "k"))
		require.Equal(t, int64(3), client.Incr(t.Context(), "k").Val())
	})
}

func TestTheWatchForRestartsDoesNotUseUpALostReply(t *testing.T) {
	t.Parallel()
	n := chaos.Embedded(t, 1).Nodes()[0]
	trouble(t, n, chaos.Trouble{LoseReplies: 1})
	client := client(t, n)
	require.NoError(t, client.Eval(t.Context(), scripts.Watch.Source(), []string{"k"}, "1 0 0").Err())
	require.Error(t, client.Incr(t.Context(), "k").Err())
}

func TestCutReplyHasOneByte(t *testing.T) {
	t.Parallel()
	onEach(t, func(t *testing.T, c *chaos.Cluster) {
		n := c.Nodes()[0]
		conn := connection(t, n)
		trouble(t, n, chaos.Trouble{CutReplies: 1})
		send(t, conn, "INCR k\r\n")
		expect(t, conn, ":")
		_, err := conn.Read(make([]byte, 1))
		require.Error(t, err)
		require.NotErrorIs(t, err, io.EOF)
		require.Equal(t, "1", do(t, n, "GET", "k"))
		require.Equal(t, int64(2), client(t, n).Incr(t.Context(), "k").Val())
	})
}

func TestRepliesAreMatchedWithRequests(t *testing.T) {
	t.Parallel()
	onEach(t, func(t *testing.T, c *chaos.Cluster) {
		n, conn := c.Nodes()[0], connection(t, c.Nodes()[0])
		for request, answer := range map[string]string{
			"PING":                              "+PONG\r\n",
			"GET missing":                       "$-1\r\n",
			"SET k v":                           "+OK\r\n",
			"ECHO abc":                          "$3\r\nabc\r\n",
			"NONSENSE":                          "-ERR unknown command",
			"CLIENT GETNAME":                    "$-1\r\n",
			`EVAL return{1,{2,{}},false,"x"} 0`: "*4\r\n:1\r\n*2\r\n:2\r\n*0\r\n$-1\r\n$1\r\nx\r\n",
		} {
			send(t, conn, request)
			expect(t, conn, answer)
			if answer[0] == '-' { // the rest of the line
				for b := []byte{0}; b[0] != '\n'; {
					_, err := conn.Read(b)
					require.NoError(t, err)
				}
			}
		}
		trouble(t, n, chaos.Trouble{CutReplies: 1})
		send(t, conn, "CLIENT GETNAME")
		expect(t, conn, "$-1\r\n")
		send(t, conn, "INCR n")
		expect(t, conn, ":")
		_, err := conn.Read(make([]byte, 1))
		require.Error(t, err)
	})
}

func TestRequestsInSeveralPackets(t *testing.T) {
	t.Parallel()
	onEach(t, func(t *testing.T, c *chaos.Cluster) {
		conn := connection(t, c.Nodes()[0])
		for _, b := range []byte("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$6\r\na\r\n*1\r\r\n*2\r\n$3\r\nGET\r\n$1\r\nk\r\n") {
			_, err := conn.Write([]byte{b})
			require.NoError(t, err)
		}
		expect(t, conn, "+OK\r\n$6\r\na\r\n*1\r\r\n")
	})
}

func TestPubSubAndLargeRepliesPass(t *testing.T) {
	t.Parallel()
	onEach(t, func(t *testing.T, c *chaos.Cluster) {
		n := c.Nodes()[0]
		client := newClient(t, n, time.Minute)
		trouble(t, n, chaos.Trouble{Delay: time.Millisecond})
		ctx, cancel := context.WithTimeout(t.Context(), longTimeout)
		defer cancel()

		sub := client.Subscribe(ctx, "channel")
		_, err := sub.Receive(ctx)
		require.NoError(t, err)
		require.NoError(t, client.Publish(ctx, "channel", "hello").Err())
		message, err := sub.ReceiveMessage(ctx)
		require.NoError(t, err)
		require.Equal(t, "hello", message.Payload)
		require.NoError(t, sub.Close())

		ctx = t.Context() // with the race detector, a busy machine needs many seconds for these
		long := strings.Repeat("x\r\n$5", 100_000)
		require.NoError(t, client.Set(ctx, "long", long, 0).Err())
		require.NoError(t, client.HSet(ctx, "hash", "a", "1", "b", long).Err())
		all, err := client.HGetAll(ctx, "hash").Result()
		require.NoError(t, err)
		require.Equal(t, map[string]string{"a": "1", "b": long}, all)
		results, err := client.TxPipelined(ctx, func(p redis.Pipeliner) error {
			p.Get(ctx, "long")
			p.Get(ctx, "missing")
			p.ZAddArgs(ctx, "sorted", redis.ZAddArgs{Members: []redis.Z{{Score: 1.5, Member: "a"}}})
			p.ZRangeWithScores(ctx, "sorted", 0, -1)
			return nil
		})
		require.True(t, errors.Is(err, redis.Nil), err)
		require.Len(t, results, 4)
	})
}
