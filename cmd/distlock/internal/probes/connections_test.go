package probes_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/cmd/distlock/internal/probes"
)

// send opens a connection, which stays open until the test ends.
func send(t *testing.T, addr, request string) net.Conn {
	conn, err := net.Dial("tcp", addr)
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	require.NoError(t, conn.SetDeadline(time.Now().Add(30*time.Second)))
	_, _ = io.WriteString(conn, request) // The server may have closed it already.
	return conn
}

func TestIdleClientsDisplaceEachOtherButNoProbe(t *testing.T) {
	asked, answer := make(chan struct{}), make(chan struct{}, 1)
	command := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { close(asked); <-answer }))
	defer command.Close()
	defer close(answer)
	addr := listen(t, leading(t, command.URL))
	probe := send(t, addr, "GET /livez HTTP/1.0\r\n\r\n")
	<-asked
	oldest := send(t, addr, "")
	for range 70 {
		send(t, addr, "GET /metrics")
	}
	_, err := oldest.Read(make([]byte, 1))
	require.ErrorIs(t, err, io.EOF)
	answer <- struct{}{}
	text, err := io.ReadAll(probe)
	require.NoError(t, err)
	require.Contains(t, string(text), "200 OK")
}

func TestAProbeWithABodyOrManyHeadersIsRefused(t *testing.T) {
	addr, many := listen(t, new(probes.Handler)), new(strings.Builder)
	for i := range 100 {
		fmt.Fprintf(many, "H%d: x\r\n", i)
	}
	for _, headers := range []string{"Content-Length: 9\r\n", "Transfer-Encoding: chunked\r\n", many.String()} {
		line, err := bufio.NewReader(send(t, addr, "GET /livez HTTP/1.1\r\nHost: run\r\n"+headers+"\r\n")).ReadString('\n')
		require.NoError(t, err)
		require.Contains(t, line, "400 Bad Request")
	}
}

func TestLargeHeadersAreRefused(t *testing.T) {
	get := serve(t, new(probes.Handler))
	require.Equal(t, http.StatusOK, status(get("/livez?"+strings.Repeat("x", 4<<10))))
	require.Equal(t, http.StatusRequestHeaderFieldsTooLarge, status(get("/livez?"+strings.Repeat("x", 8<<10))))
}

// net/http ends no TLS handshake when its request ends.
func TestOnlyALimitedNumberOfRequestsWaitForAHungCommand(t *testing.T) {
	for _, scheme := range []string{"http://", "https://"} {
		command, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		t.Cleanup(func() { _ = command.Close() })
		addr := listen(t, leading(t, scheme+command.Addr().String()))
		var closed atomic.Int64
		for range 70 {
			send(t, addr, "GET /livez HTTP/1.1\r\nHost: run\r\n\r\n")
			conn, err := command.Accept()
			require.NoError(t, err)
			go func() { _, _ = io.Copy(io.Discard, conn); _ = conn.Close(); closed.Add(1) }()
		}
		require.Eventually(t, func() bool { return closed.Load() == 70-64 }, 30*time.Second, time.Millisecond, scheme)
		require.Equal(t, http.StatusOK, status(getter(t, addr)("/metrics")))
	}
}
