//go:build integration && long

package busy_test

import (
	"io"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/rig/tcp"
)

// startSlowRelay starts a proxy before target that passes on one request in each period of cost, and
// returns its address. It ends with the test.
func startSlowRelay(t *testing.T, target string, cost time.Duration) string {
	throttle := &tcp.Throttle{Cost: cost}
	listener, err := tcp.Listen(func(client net.Conn) {
		server, err := net.Dial("tcp", target)
		if err != nil {
			return
		}
		receive, forward := throttle.Queue(client, func(request []byte) error {
			_, err := server.Write(request)
			return err
		})
		tcp.Join(client, server, receive, forward, func() { _, _ = io.Copy(client, server) })
	})
	require.NoError(t, err)
	t.Cleanup(listener.Close)
	return listener.Addr()
}
