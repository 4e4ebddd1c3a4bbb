//go:build integration

package server_test

import (
	"context"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/chaos"
)

// longTimeout is for events that must happen, even on a busy machine.
const longTimeout = 20 * time.Second

// onEach runs a test on each kind of node.
func onEach(t *testing.T, test func(t *testing.T, c *chaos.Cluster)) {
	t.Run("embedded", func(t *testing.T) { test(t, chaos.Embedded(t, 1)) })
	t.Run("processes", func(t *testing.T) { test(t, chaos.Processes(t, 1)) })
	t.Run("servers", func(t *testing.T) {
		test(t, connect(t, chaos.Embedded(t, 1), chaos.ClusterOptions{AllowDestructive: true}))
	})
}

// onRestartable runs a test on each kind of node whose server can be restarted.
func onRestartable(t *testing.T, test func(t *testing.T, c *chaos.Cluster)) {
	t.Run("embedded", func(t *testing.T) { test(t, chaos.Embedded(t, 1)) })
	t.Run("processes", func(t *testing.T) { test(t, chaos.Processes(t, 1)) })
}

// connect returns a cluster that uses the servers of another one as existing servers.
func connect(t *testing.T, servers *chaos.Cluster, o chaos.ClusterOptions) *chaos.Cluster {
	c, err := chaos.Connect(servers.URLs(), o)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.Close()) })
	return c
}

// do runs a command, bypassing the proxy.
func do(t *testing.T, n chaos.Node, args ...any) any {
	t.Helper()
	v, err := n.Do(t.Context(), args...)
	require.NoError(t, err)
	return v
}

// shortTimeoutClient returns a client for requests that must fail. It does not retry.
func shortTimeoutClient(t *testing.T, n chaos.Node) *redis.Client {
	return newClient(t, n, 500*time.Millisecond)
}

// client returns a client that does not retry.
func client(t *testing.T, n chaos.Node) *redis.Client { return newClient(t, n, longTimeout) }

func newClient(t *testing.T, n chaos.Node, timeout time.Duration) *redis.Client {
	c := redis.NewClient(&redis.Options{
		Addr: n.Name(), MaxRetries: -1, DialerRetries: 1,
		DialTimeout: timeout, ReadTimeout: timeout, WriteTimeout: timeout,
	})
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// connection returns a TCP connection to the proxy.
func connection(t *testing.T, n chaos.Node) net.Conn {
	conn, err := net.Dial("tcp", n.Name())
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	require.NoError(t, conn.SetDeadline(time.Now().Add(longTimeout)))
	return conn
}

// send sends the commands, one on each line, in one write.
func send(t *testing.T, conn net.Conn, lines string) {
	t.Helper()
	var b strings.Builder
	for line := range strings.Lines(lines) {
		words := strings.Fields(line)
		fmt.Fprintf(&b, "*%d\r\n", len(words))
		for _, w := range words {
			fmt.Fprintf(&b, "$%d\r\n%s\r\n", len(w), w)
		}
	}
	_, err := conn.Write([]byte(b.String()))
	require.NoError(t, err)
}

func expect(t *testing.T, conn net.Conn, text string) {
	t.Helper()
	got := make([]byte, len(text))
	n, err := readFull(conn, got)
	require.NoError(t, err, "received %q", got[:n])
	require.Equal(t, text, string(got))
}

func readFull(conn net.Conn, b []byte) (n int, err error) {
	for n < len(b) && err == nil {
		var more int
		more, err = conn.Read(b[n:])
		n += more
	}
	return n, err
}

func eventually(t *testing.T, condition func() bool) {
	t.Helper()
	require.Eventually(t, condition, longTimeout, 2*time.Millisecond)
}

func heal(t *testing.T, c *chaos.Cluster) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), longTimeout)
	defer cancel()
	require.NoError(t, c.Heal(ctx))
}
