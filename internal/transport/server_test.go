package transport_test

import (
	"context"
	"net"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/internal/transport"
)

// A relayedConn is what a tunnel returns.
type relayedConn struct {
	net.Conn
	remote net.Addr
}

func (c relayedConn) RemoteAddr() net.Addr { return c.remote }

func TestCredentialsGoOnlyWhereTheClientCouldSendThem(t *testing.T) {
	replica := redistest.ClosedAddr(t)
	local, err := net.ResolveTCPAddr("tcp", redistest.ClosedAddr(t))
	require.NoError(t, err)
	for _, c := range []struct {
		addr    string
		master  net.Addr
		refusal string
	}{
		{local.String(), local, ""},
		{local.String(), &net.TCPAddr{}, "another network"},
		{"FailoverClient", local, "only to the master"},
	} {
		client := redis.NewClient(&redis.Options{
			Addr: c.addr,
			// Off, as in a client for Sentinel. Otherwise go-redis looks up Addr in the DNS.
			MaintNotificationsConfig: &maintnotifications.Config{Mode: maintnotifications.ModeDisabled},
			Dialer: func(context.Context, string, string) (net.Conn, error) {
				conn, _ := net.Pipe()
				return relayedConn{conn, c.master}, nil
			},
		})
		master, _ := transport.Of(client).ServerOf("")
		if _, err := master.RouteTo(t.Context(), replica, nil, time.Second); c.refusal == "" {
			require.NoError(t, err)
		} else {
			require.ErrorContains(t, err, c.refusal)
		}
		require.NoError(t, client.Close())
	}
}
