//go:build integration

package redisserver_test

import (
	"net"
	"os"
	"os/exec"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/rig/redisserver"
)

func TestAReservedPortRefusesConnectionsWhileProcessesStart(t *testing.T) {
	var forks sync.WaitGroup
	t.Cleanup(forks.Wait)
	for range 2 {
		forks.Go(func() {
			for t.Context().Err() == nil {
				_ = exec.Command(os.DevNull).Run() // forks, and fails to exec
			}
		})
	}
	for range 300 {
		port, err := redisserver.ReservePort()
		require.NoError(t, err)
		_, err = net.Dial("tcp", port.Addr())
		port.Release()
		require.Error(t, err, "%s accepts connections", port.Addr())
	}
}
