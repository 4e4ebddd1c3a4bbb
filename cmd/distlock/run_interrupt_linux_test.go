//go:build integration

package main

import (
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/cmd/distlock/internal/exit"
)

// In these tests distlock may signal its process group. Each has a session of its own.

// sleeper is a job that ends at once, except in the first round of a loop.
const sleeper = `[ "$round" = 1 ] || exit 0; ` + idle

// loopOnTerminal runs a line three times in a script. In the line, $RUN is distlock run up to its
// options, and $JOB is job. The script's caller survives Ctrl-C. It shows the script's status, and
// keeps the terminal open until the test ends.
func loopOnTerminal(t *testing.T, shell string, options []string, line, job string) *terminal {
	t.Helper()
	if _, err := exec.LookPath(shell); err != nil {
		t.Skip(err)
	}
	loop := `for round in 1 2 3; do export round; ` + line + `; echo "went on: $?"; done`
	return onTerminal(t, "env", "RUN="+strings.Join(args(binary, "run", options), " "), "JOB="+job, "LOOP="+loop,
		"sh", "-c", `ulimit -c 0; trap : INT QUIT; "$0" -c "$LOOP"; echo "status $?"; read end`, shell)
}

// result returns the first line that shows whether the script has ended or gone on.
func (term *terminal) result() (result string) {
	term.t.Helper()
	term.until(func(line string) bool {
		require.NotContains(term.t, line, "goroutine")
		result = strings.TrimLeft(line, `^C\`) // the echo of the key
		return strings.HasPrefix(result, "status ") || strings.HasPrefix(result, "went on: ")
	})
	return result
}

func TestCtrlCDuringTheWorkEndsTheScript(t *testing.T) {
	t.Parallel()
	const withoutProc = `unshare -Urm sh -c 'mount -t tmpfs none /proc && exec "$@"' sh`
	const gnuMake = `make -f /dev/null --eval=`
	const inner = `$RUN --key inner -- sh -c "$JOB"`
	for name, c := range map[string]struct {
		line, trap string
		needs      string // a command that must succeed on this machine
		lent       bool
	}{
		"lent":               {line: `$RUN -- sh -c "$JOB"`, lent: true},
		"once":               {line: `$RUN --once 1h -- sh -c "$JOB"`, lent: true},
		"trapped":            {line: `$RUN -- sh -c "$JOB"`, trap: `trap 'exit 0' INT; `, lent: true},
		"a long clean-up":    {line: `$RUN -- sh -c "$JOB"`, trap: `trap 'sleep 6; exit 5' INT; `, lent: true},
		"trapped, not lent":  {line: `$RUN -- sh -c "$JOB" </dev/null`, trap: `trap 'exit 5' INT; `},
		"no input":           {line: `$RUN -- sh -c "$JOB" </dev/null`},
		"in a pipe":          {line: `$RUN -- sh -c "$JOB" | cat`},
		"lent in a pipe":     {line: `$RUN -- sh -c "stty echo; $JOB" | cat`, lent: true},
		"substituted":        {line: `x=$($RUN -- sh -c "$JOB" >&2)`, lent: true},
		"under xargs":        {line: `echo a b | xargs -n 1 $RUN -- sh -c "$JOB"`},
		"under make":         {line: gnuMake + `'a: ; @$$RUN -- sh -c "$$JOB"'`, needs: gnuMake + "a:", lent: true},
		"without a watchdog": {line: withoutProc + ` $RUN -- sh -c "$JOB"`, needs: withoutProc + " true", lent: true},
		"nested":             {line: `$RUN -- ` + inner, lent: true},
		"nested in a script": {line: `$RUN -- bash -c '` + inner + `; echo "went on: inside"'`, lent: true},
		"nested, not lent":   {line: `$RUN -- bash -c '` + inner + `; echo "went on: inside"' </dev/null`},
	} {
		for _, shell := range []string{"bash", "dash"} {
			t.Run(name+"/"+shell, func(t *testing.T) {
				t.Parallel()
				if err := exec.Command("sh", "-c", c.needs).Run(); err != nil {
					t.Skipf("needs %s: %v", c.needs, err)
				}
				nodes := startNodes(t, 1)
				options := []string{"--node", nodes[0].Addr(), "--node-timeout", "10s"}
				term := loopOnTerminal(t, shell, options, strings.Replace(c.line, "$RUN", "$RUN --key job", 1), c.trap+sleeper)
				term.shows("held")
				term.types("\x03")
				require.Equal(t, "status 130", term.result())
				if c.lent { // otherwise the terminal itself signals the script, and dash does not wait
					require.True(t, isFree(nodes), "the script ended before the release")
				}
				require.Eventually(t, func() bool { return isFree(nodes) }, testTimeout, time.Millisecond)
			})
		}
	}
}

func TestCtrlCDuringTheWaitEndsTheScript(t *testing.T) {
	t.Parallel()
	for _, option := range []string{"--wait", "--once"} {
		for _, shell := range []string{"bash", "dash"} {
			t.Run(shell+option, func(t *testing.T) {
				t.Parallel()
				nodes := startNodes(t, 1)
				lockAsOtherRun(t, nodes...)
				term := loopOnTerminal(t, shell, args(flags(nodes), option, "1h"), `$RUN -- true`, "")
				term.until(func(line string) bool { return strings.Contains(line, "waiting for job") })
				term.types("\x03")
				require.Equal(t, "status 130", term.result())
			})
		}
	}
}

func TestASuccessAfterCtrlCIsRecorded(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 1)
	term := loopOnTerminal(t, "bash", flags(nodes), `$RUN --once 1h -- sh -c "$JOB"`, `trap 'exit 0' INT; `+sleeper)
	term.shows("held")
	term.types("\x03")
	require.Equal(t, "status 130", term.result())
	require.Contains(t, must(nodes[0].Get("job")), "/completed")
}

// The job sleeps for much longer than the five seconds that count, because distlock may learn of the
// keystroke late on a busy machine.
func TestTheScriptGoesOnIfTheJobOutlivesAKeystrokeAndSucceeds(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ shell, key, line string }{
		"Ctrl-C":         {"bash", "\x03", `$RUN -- sh -c "$JOB"`},
		"once":           {"dash", "\x03", `$RUN --once 1h -- sh -c "$JOB"`},
		"not lent":       {"bash", "\x03", `$RUN -- sh -c "$JOB" </dev/null`},
		"Ctrl-backslash": {"dash", "\x1c", `$RUN -- sh -c "$JOB"`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			term := loopOnTerminal(t, c.shell, flags(startNodes(t, 1)), c.line, `trap 'sleep 10; exit 0' INT QUIT; `+sleeper)
			term.shows("held")
			term.types(c.key)
			for range 3 {
				require.Equal(t, "went on: 0", term.result())
			}
		})
	}
}

func TestASecondCtrlCEndsTheScriptEvenIfTheJobSucceeds(t *testing.T) {
	t.Parallel()
	term := loopOnTerminal(t, "bash", flags(startNodes(t, 1)), `$RUN -- sh -c "$JOB" </dev/null`,
		`trap 'sleep 0.3; echo; echo handled' INT; trap 'exit 0' TERM; `+sleeper)
	term.shows("held")
	term.types("\x03")
	term.shows("handled")
	term.types("\x03")
	require.Equal(t, "status 130", term.result())
}

func TestTheScriptGoesOnWithoutCtrlC(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ redirect, job, want string }{
		"exit code 130":                   {"", `exit 130`, "130"},
		"the job kills itself":            {"", `kill -INT $$`, "130"},
		"the job kills its group":         {"</dev/null", `kill -INT 0`, "130"},
		"SIGINT to distlock":              {"", `kill -INT $PPID; ` + idle, "130"},
		"SIGINT to distlock, and no loan": {"</dev/null", `kill -INT $PPID; ` + idle, "130"},
		"handled SIGINT":                  {"", `trap 'exit 0' INT; kill -INT $PPID; ` + idle, "0"},
		"handled SIGINT, and no loan":     {"</dev/null", `trap 'exit 0' INT; kill -INT $PPID; ` + idle, "0"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			term := loopOnTerminal(t, "dash", flags(startNodes(t, 1)), `$RUN -- sh -c "$JOB" `+c.redirect, c.job)
			for range 3 {
				require.Equal(t, "went on: "+c.want, term.result())
			}
		})
	}
}

func TestAnIgnoredCtrlCStaysIgnored(t *testing.T) {
	t.Parallel()
	term := loopOnTerminal(t, "bash", flags(startNodes(t, 1)), `(trap '' INT; exec $RUN -- sh -c "$JOB")`,
		`[ $round != 1 ] || { echo held; read x; }`)
	term.shows("held")
	term.types("\x03on\n")
	for range 3 {
		require.Equal(t, "went on: 0", term.result())
	}
}

func TestSIGINTWithoutATerminalGivesAnExitCode(t *testing.T) {
	t.Parallel()
	s := runUnderLock(t, flags(startNodes(t, 1)), idle)
	require.Equal(t, "held", s.line())
	s.signal(syscall.SIGINT)
	s.endsWith(exit.Signal + int(syscall.SIGINT))
}

func TestAtAPromptTheJobKeepsItsOwnCodeAfterCtrlC(t *testing.T) {
	t.Parallel()
	term := onTerminal(t, binary, args("run", flags(startNodes(t, 1)), "--", "sh", "-c", `trap 'exit 5' INT; `+idle)...)
	term.shows("held")
	term.types("\x03")
	require.EqualError(t, term.cmd.Wait(), "exit status 5")
}

func TestPID1ExitsWith130AfterCtrlC(t *testing.T) {
	t.Parallel()
	term := onTerminal(t, "unshare", args(asInit(t), binary, "run", flags(startNodes(t, 1)), "--", "sh", "-c", idle)...)
	term.shows("held")
	term.types("\x03")
	require.EqualError(t, term.cmd.Wait(), "exit status 130")
}

// As without distlock, dash dies of SIGQUIT, and bash ignores it.
func TestCtrlBackslashReachesTheScriptWithoutAStackDump(t *testing.T) {
	t.Parallel()
	for shell, want := range map[string]string{"bash": "went on: 131", "dash": "status 131"} {
		t.Run(shell, func(t *testing.T) {
			t.Parallel()
			nodes := startNodes(t, 1)
			term := loopOnTerminal(t, shell, flags(nodes), `[ $round = 1 ] && $RUN -- sh -c "$JOB"`, sleeper)
			term.shows("held")
			term.types("\x1c")
			require.Equal(t, want, term.result())
			require.True(t, isFree(nodes))
		})
	}
}
