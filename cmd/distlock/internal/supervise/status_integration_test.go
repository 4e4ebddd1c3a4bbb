//go:build integration && unix

package supervise

import (
	"os/exec"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheStatusesOfThisSystemAreDecoded(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), "sleep", "600")
	require.NoError(t, cmd.Start())
	for _, step := range []struct {
		send syscall.Signal
		want change
	}{{syscall.SIGSTOP, hasStopped}, {syscall.SIGCONT, hasContinued}, {syscall.SIGKILL, hasEnded}} {
		require.NoError(t, cmd.Process.Signal(step.send))
		var status syscall.WaitStatus
		for err := error(syscall.EINTR); err != nil; {
			require.ErrorIs(t, err, syscall.EINTR)
			_, err = syscall.Wait4(cmd.Process.Pid, &status, syscall.WUNTRACED|syscall.WCONTINUED, nil)
		}
		got, _ := changeOf(uint32(status), syscall.SIGCONT)
		require.Equal(t, step.want, got, step.send)
	}
}
