//go:build integration

package server_test

import (
	"bufio"
	"errors"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/bench/internal/server"
	"github.com/lilith/distlock/bench/internal/servertest"
	"github.com/lilith/distlock/internal/rig/resp"
)

func client(t *testing.T, addr string) *redis.Client {
	t.Helper()
	c := redis.NewClient(&redis.Options{Addr: addr, MaxRetries: -1})
	t.Cleanup(func() { require.NoError(t, c.Close()) })
	return c
}

func TestCallsCountsCommands(t *testing.T) {
	s := servertest.Start(t, 1)[0]
	c := client(t, s.Addr())
	require.NoError(t, c.Set(t.Context(), "k", "v", 0).Err())
	require.NoError(t, c.Set(t.Context(), "k", "w", 0).Err())
	calls, err := s.Calls(t.Context())
	require.NoError(t, err)
	require.Equal(t, 2, calls["set"])
	require.Zero(t, calls["get"])
}

func TestRestartKeepsThePortButNoData(t *testing.T) {
	s := servertest.Start(t, 1)[0]
	c := client(t, s.Addr())
	require.NoError(t, c.Set(t.Context(), "k", "v", 0).Err())
	s.Kill()
	require.Error(t, c.Get(t.Context(), "k").Err())
	require.NoError(t, s.Restart())
	require.ErrorIs(t, client(t, s.Addr()).Get(t.Context(), "k").Err(), redis.Nil)
}

func TestASuspendedServerAnswersAfterResume(t *testing.T) {
	s := servertest.Start(t, 1)[0]
	c := client(t, s.Addr())
	require.NoError(t, c.Ping(t.Context()).Err())
	require.NoError(t, s.Suspend())
	require.Error(t, c.WithTimeout(100*time.Millisecond).Ping(t.Context()).Err())
	require.NoError(t, s.Resume())
	require.Eventually(t, func() bool { return c.Ping(t.Context()).Err() == nil }, 20*time.Second, 5*time.Millisecond)
}

func TestAProxyDelaysRepliesAndRecordsTheDelays(t *testing.T) {
	s := servertest.Start(t, 1)[0]
	p, err := server.NewProxy(s.Addr(), server.Network{Base: 3 * time.Millisecond})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, p.Close()) })
	conn, err := net.Dial("tcp", p.Addr())
	require.NoError(t, err)
	defer conn.Close()
	answers := bufio.NewReader(conn)
	for range 3 {
		began := time.Now()
		_, err = conn.Write([]byte("PING\r\n"))
		require.NoError(t, err)
		line, err := answers.ReadString('\n')
		require.NoError(t, err)
		require.Equal(t, "+PONG\r\n", line)
		require.GreaterOrEqual(t, time.Since(began), 3*time.Millisecond)
	}
	delays, err := p.Delays()
	require.NoError(t, err)
	require.Len(t, delays, 3)
	for _, h := range delays {
		require.GreaterOrEqual(t, h, 3*time.Millisecond)
	}
}

func TestDelaysOfDifferentConnectionsDoNotAddUp(t *testing.T) {
	const conns, delay = 64, 100 * time.Millisecond
	s := servertest.Start(t, 1)[0]
	p, err := server.NewProxy(s.Addr(), server.Network{Base: delay})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, p.Close()) })
	errs := make([]error, conns)
	var pings sync.WaitGroup
	began := time.Now()
	for i := range conns {
		pings.Go(func() { errs[i] = ping(p.Addr()) })
	}
	pings.Wait()
	require.Less(t, time.Since(began), conns*delay/2)
	require.NoError(t, errors.Join(errs...))
	delays, err := p.Delays()
	require.NoError(t, err)
	require.Len(t, delays, conns)
	for _, d := range delays {
		require.GreaterOrEqual(t, d, delay)
	}
}

// ping makes one round trip on a new connection.
func ping(addr string) error {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	if _, err := conn.Write([]byte("PING\r\n")); err != nil {
		return err
	}
	_, err = bufio.NewReader(conn).ReadString('\n')
	return err
}

func TestAProxyAddsTheTailToReplies(t *testing.T) {
	s := servertest.Start(t, 1)[0]
	p, err := server.NewProxy(s.Addr(), server.Network{Tail: 2 * time.Millisecond, TailPart: 1})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, p.Close()) })
	c := client(t, p.Addr())
	require.NoError(t, c.Ping(t.Context()).Err())
	delays, err := p.Delays()
	require.NoError(t, err)
	require.GreaterOrEqual(t, delays[0], 2*time.Millisecond)
}

func TestEachRequestOfEachConnectionPaysTheCost(t *testing.T) {
	const conns, cost = 4, 10 * time.Millisecond
	s := servertest.Start(t, 1)[0]
	p, err := server.NewProxy(s.Addr(), server.Network{Cost: cost})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, p.Close()) })
	began := time.Now()
	var replies []*bufio.Scanner
	for range conns {
		conn, err := net.Dial("tcp", p.Addr())
		require.NoError(t, err)
		defer conn.Close()
		_, err = conn.Write([]byte(resp.Array("set", "k", "v") + resp.Array("eval", "return 1", "0")))
		require.NoError(t, err)
		replies = append(replies, bufio.NewScanner(conn))
	}
	for _, lines := range replies {
		for _, want := range []string{"+OK", ":1"} {
			require.True(t, lines.Scan())
			require.Equal(t, want, lines.Text())
		}
	}
	require.GreaterOrEqual(t, time.Since(began), 2*conns*cost)
}
