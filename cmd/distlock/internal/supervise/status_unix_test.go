//go:build unix

package supervise

import (
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// The numbers are those of sys/wait.h and sys/signal.h of each system.
func TestAStatusOfAnySystemTellsAStopFromAContinuationAndAnEnd(t *testing.T) {
	const linux, bsd = 18, 19 // SIGCONT
	for name, c := range map[string]struct {
		status  uint32
		sigcont syscall.Signal
		want    change
		signal  syscall.Signal
	}{
		"Linux: SIGSTOP":       {0x137f, linux, hasStopped, 19},
		"Linux: SIGTSTP":       {0x147f, linux, hasStopped, 20},
		"Linux: SIGCONT":       {0xffff, linux, hasContinued, 0},
		"macOS: SIGSTOP":       {0x117f, bsd, hasStopped, 17},
		"macOS: SIGTSTP":       {0x127f, bsd, hasStopped, 18},
		"macOS: SIGTTIN":       {0x157f, bsd, hasStopped, 21},
		"macOS: SIGCONT":       {0x137f, bsd, hasContinued, 0},
		"FreeBSD: SIGCONT":     {0x0013, bsd, hasContinued, 0},
		"OpenBSD: SIGCONT":     {0xffff, bsd, hasContinued, 0},
		"exit code 0":          {0x0000, bsd, hasEnded, 0},
		"exit code 19":         {0x1300, bsd, hasEnded, 0},
		"exit code 127":        {0x7f00, bsd, hasEnded, 0},
		"exit code 255":        {0xff00, linux, hasEnded, 0},
		"SIGKILL":              {0x0009, bsd, hasEnded, 0},
		"SIGSEGV, with a core": {0x008b, linux, hasEnded, 0},
	} {
		got, signal := changeOf(c.status, c.sigcont)
		require.Equal(t, c.want, got, name)
		require.Equal(t, c.signal, signal, name)
	}
}
