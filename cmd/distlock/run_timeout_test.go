//go:build integration && unix

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/cmd/distlock/internal/exit"
	"github.com/lilith/distlock/internal/test/redistest"
)

// hang is a script that never ends by itself, and that handles its traps without delay.
const hang = "while :; do sleep 0.05; done"

// requireUsageErrors runs a command with each set of options, which must be refused with the given text.
func requireUsageErrors(t *testing.T, texts map[string]string) {
	t.Helper()
	node := "redis://" + redistest.ClosedAddr(t)
	for options, text := range texts {
		code, _, stderr := inProcess(args("run", "--node", node, "--key", "job", strings.Fields(options), "--", "true")...)
		require.Equal(t, exit.Usage, code, options)
		require.Contains(t, stderr, text)
	}
}

func TestATimeoutIsNeverASuccess(t *testing.T) {
	t.Parallel()
	for _, options := range []string{"", "--once 1h", "--keep", "--quiet --held-code 0"} {
		t.Run(options, func(t *testing.T) {
			t.Parallel()
			nodes := startNodes(t, 1)
			limited := args(flags(nodes), "--timeout", "500ms", strings.Fields(options))
			_, stderr := runUnderLock(t, limited, "trap 'exit 0' TERM; "+hang).endsWith(exit.TimedOut)
			require.Contains(t, stderr, "--timeout 500ms is over")
			require.True(t, isFree(nodes))
			require.False(t, nodes[0].Exists("{job}:success"))
		})
	}
}

func TestACommandThatEndsInTimeKeepsItsExitCode(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 1)
	_, stderr := runUnderLock(t, args(flags(nodes), "--timeout", "1h"), "exit 3").endsWith(3)
	require.Empty(t, stderr)
}

func TestTheTimeoutDoesNotCountTheWait(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 1)
	lockAsOther(t, nodes...)
	nodes[0].SetTTL("job", 4*time.Second)
	runUnderLock(t, args(flags(nodes), "--wait", "1h", "--timeout", "3s"), "exit 3").endsWith(3)
}

func TestATimeoutKillsACommandThatIgnoresSIGTERM(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 1)
	runUnderLock(t, args(flags(nodes), "--timeout", "500ms", "--grace", "100ms"), "trap '' TERM; "+hang).endsWith(exit.TimedOut)
	require.True(t, isFree(nodes))
}

func TestALeaseThatIsLostAfterTheTimeoutDecidesTheExitCode(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 1)
	s := runUnderLock(t, args(flags(nodes), "--timeout", "3s", "--grace", "10m"),
		"trap 'echo ending; read wait; exit 0' TERM; "+hang)
	require.Equal(t, "ending", s.line())
	takeOver(t, nodes)
	require.NoError(t, s.stdin.Close())
	s.endsWith(exit.Lost)
}

// The first job leaves a child that goes on working after SIGTERM for longer than the TTL.
func TestAnotherMachineTakesOverAJobThatHangs(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 3)
	log := filepath.Join(t.TempDir(), "log")
	once := shortLease(nodes, "--once", "1h", "--timeout", "3s", "--grace", "10m")
	first := runUnderLock(t, once, "(trap 'sleep 4; echo hung job ends >>"+log+"; exit 0' TERM; echo running; "+hang+") & wait")
	require.Equal(t, "running", first.line())
	job := "echo job is done >>" + log
	others := []*session{runUnderLock(t, once, job), runUnderLock(t, once, job)}
	first.endsWith(exit.TimedOut)
	for _, s := range others {
		_, stderr := s.endsWith(0)
		require.Empty(t, stderr)
	}
	lines, err := os.ReadFile(log)
	require.NoError(t, err)
	require.Equal(t, "hung job ends\njob is done\n", string(lines))
}

func TestTimeoutUsageErrors(t *testing.T) {
	requireUsageErrors(t, map[string]string{
		"--timeout 0":                  "--timeout is 0s: it must be positive",
		"--timeout -1s":                "--timeout is -1s: it must be positive",
		"--timeout 1h --held-code 124": "the exit code of --timeout",
	})
	nodes := startNodes(t, 1)
	lockAsOther(t, nodes...)
	code, _, _ := inProcess(args("run", flags(nodes), "--held-code", "124", "--", "true")...)
	require.Equal(t, 124, code, "the code is free without --timeout")
}

func TestTheLockIsHeldForProcessesThatOutliveACommandWhichWasCutOff(t *testing.T) {
	t.Parallel()
	for code, waits := range map[int]bool{
		124: true, 129: true, 137: true, 143: true, 162: true, 192: true,
		0: false, 1: false, 125: false, 128: false, 141: false, 193: false, 255: false,
	} {
		t.Run(fmt.Sprint(code), func(t *testing.T) {
			t.Parallel()
			nodes := startNodes(t, 1)
			// The step ends with the test's end of stdin. The outer shell prints the exit code of distlock.
			script := fmt.Sprintf(`exec 3<&0; (read wait <&3; echo step) & exit %d`, code)
			s := startSession(t, "sh", args("-c", `"$@" 2>&1; echo exit $?`, "sh", binary, "run", flags(nodes), "--grace", "0",
				"--", "sh", "-c", script)...)
			want := []string{fmt.Sprint("exit ", code), "step"}
			if waits {
				require.Contains(t, s.line(), "still waiting for processes of the program")
				require.Contains(t, s.line(), "the lock is held until they have ended")
				want = []string{want[1], want[0]}
			} else {
				require.Equal(t, want[0], s.line())
				want = want[1:]
			}
			require.Equal(t, !waits, isFree(nodes))
			require.NoError(t, s.stdin.Close())
			stdout, _ := s.endsWith(0)
			require.Equal(t, want, stdout)
		})
	}
}
