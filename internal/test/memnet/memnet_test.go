package memnet_test

import (
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/lilith/distlock/internal/test/memnet"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func connect(t *testing.T) (client, server net.Conn) {
	l := memnet.Listen(memnet.NewAddr())
	defer l.Close()
	accepted := make(chan net.Conn)
	go func() {
		conn, _ := l.Accept()
		accepted <- conn
	}()
	client, err := memnet.Dial(l.Addr().String())
	require.NoError(t, err)
	return client, <-accepted
}

func TestDataOutlivesTheEndThatWroteIt(t *testing.T) {
	client, server := connect(t)
	_, err := io.WriteString(client, "late")
	require.NoError(t, err)
	require.NoError(t, client.Close())
	_, err = io.WriteString(client, "too late")
	require.ErrorIs(t, err, net.ErrClosed)

	data, err := io.ReadAll(server)
	require.NoError(t, err)
	require.Equal(t, "late", string(data))
}

func TestAReadEndsAtTheLatestDeadlineOrAtClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, _ := connect(t)
		began := time.Now()
		require.NoError(t, client.SetDeadline(began.Add(time.Hour)))
		time.AfterFunc(time.Second, func() { _ = client.SetDeadline(began.Add(time.Minute)) })
		_, err := client.Read(make([]byte, 1))
		require.True(t, os.IsTimeout(err), err)
		require.Equal(t, time.Minute, time.Since(began))
		_, err = io.WriteString(client, "late")
		require.ErrorIs(t, err, os.ErrDeadlineExceeded)

		require.NoError(t, client.SetDeadline(time.Time{}))
		time.AfterFunc(time.Second, func() { _ = client.Close() })
		_, err = client.Read(make([]byte, 1))
		require.ErrorIs(t, err, net.ErrClosed)
	})
}

func TestAClosedListenerRefusesConnections(t *testing.T) {
	_, server := connect(t)
	_, err := memnet.Dial(server.LocalAddr().String())
	require.ErrorIs(t, err, syscall.ECONNREFUSED)
}
