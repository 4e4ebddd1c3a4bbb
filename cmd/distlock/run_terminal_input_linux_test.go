//go:build integration

package main

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/cmd/distlock/internal/exit"
)

func TestTheCommandReadsTheTerminalWithItsOutputInAPipe(t *testing.T) {
	t.Parallel()
	for name, ask := range map[string]string{
		"on its input":        `read x; echo "got $x"`,
		"by a child":          `sh -c 'read x; echo "got $x"'; exit $?`,
		"on the terminal":     `read x </dev/tty; echo "got $x"`,
		"with the echo off":   `stty -echo </dev/tty; read x; stty echo </dev/tty; echo "got $x"`,
		"and then once again": `read y; read x; echo "got $x"`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			nodes := startNodes(t, 1)
			script := `"$0" "$@" | cat; read after; echo "after: $after"`
			term := onTerminal(t, "sh", args("-c", script, binary, "run", flags(nodes), "--", "sh", "-c", `echo ready; `+ask)...)
			term.shows("ready")
			if strings.Contains(ask, "read y") {
				term.types("first\n")
			}
			term.types("yes\n")
			term.shows("got yes")
			term.types("more\n")
			term.shows("after: more")
			require.NoError(t, term.cmd.Wait())
			require.True(t, isFree(nodes))
		})
	}
}

func TestABackgroundCommandThatReadsTheTerminalFails(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 1)
	script := `set -m; "$0" "$@" & wait $!; echo "code $?"`
	term := onTerminal(t, "bash", args("-c", script, binary, "run", flags(nodes), "--", "sh", "-c", `read x; echo "got $x"`)...)
	term.until(func(line string) bool { return strings.Contains(line, "run distlock in the foreground") })
	term.shows("code 126")
	require.True(t, isFree(nodes))
}

// TestCtrlCGoesToProcessesOutsideTheForeground types Ctrl-C once, and the worker shuts down.
func TestCtrlCGoesToProcessesOutsideTheForeground(t *testing.T) {
	t.Parallel()
	for name, command := range map[string]string{
		"under timeout":             `timeout 1000 sh -c "$WORKER"; echo on`,
		"in a session of its own":   `setsid -w sh -c "$WORKER"; echo on`,
		"of a shell that traps it":  `trap 'exit 0' INT; setsid -w sh -c "$WORKER"; echo on`,
		"of a parent that returns":  `exec perl -e '$SIG{INT} = sub { exit 0 }; exec "sh", "-c", $ENV{WORKER} unless fork; sleep 1 while 1'`,
		"while the watchdog hangs":  `exec perl -e 'kill STOP => getpgrp; $SIG{INT} = sub { exit 0 }; exec "sh", "-c", $ENV{WORKER} unless fork; sleep 1 while 1'`,
		"in the same process group": `sh -c "$WORKER"; echo on`,
	} {
		for pipe, rest := range map[string]string{"": "", ", output in a pipe": " | (trap '' INT; cat)"} {
			t.Run(name+pipe, func(t *testing.T) {
				t.Parallel()
				nodes := startNodes(t, 1)
				out := t.TempDir() + "/out"
				has := func(line string) bool {
					text, _ := os.ReadFile(out)
					return strings.Contains(string(text), line)
				}
				term := onTerminal(t, "env", args("OUT="+out, "WORKER="+worker, "sh", "-c", `"$0" "$@"`+rest,
					binary, "run", flags(nodes), "--", "sh", "-c", command)...)
				require.Eventually(t, func() bool { return has("ready") }, testTimeout, time.Millisecond)
				term.types("\x03")
				require.Eventually(t, func() bool { return isFree(nodes) || has("ended") }, testTimeout, time.Millisecond)
				require.True(t, has("ended"), "the lock was free before the worker ended")
				require.Eventually(t, func() bool { return isFree(nodes) }, testTimeout, time.Millisecond)
				_ = term.cmd.Wait()
			})
		}
	}
}

func TestClosingTheTerminalEndsTheCommand(t *testing.T) {
	t.Parallel()
	for name, command := range map[string]string{
		"the command":             `sh -c "$WORKER"; echo on`,
		"in a session of its own": `setsid -w sh -c "$WORKER"; echo on`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			nodes := startNodes(t, 1)
			out := t.TempDir() + "/out"
			term := onTerminal(t, "env", args("OUT="+out, "WORKER="+worker, "bash", "-c", `"$0" "$@"; echo on`,
				binary, "run", flags(nodes), "--", "sh", "-c", command)...)
			require.Eventually(t, func() bool { _, err := os.Stat(out); return err == nil }, testTimeout, time.Millisecond)
			require.NoError(t, term.master.Close())
			require.Eventually(t, func() bool { return isFree(nodes) }, testTimeout, time.Millisecond)
			text, err := os.ReadFile(out)
			require.NoError(t, err)
			require.Contains(t, string(text), "ended", "the lock was free before the worker ended")
		})
	}
}

func TestASecondCtrlCEndsACommandThatIgnoresIt(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 1)
	term := onTerminal(t, binary, args("run", flags(nodes), "--grace", "300ms", "--",
		"sh", "-c", `trap : INT; trap 'echo continued' CONT; trap '' TERM; echo ready; while :; do sleep 0.05; done`)...)
	term.shows("ready")
	term.types("\x03")
	term.until(func(line string) bool { return strings.Contains(line, "continued") }) // so distlock has handled the first one
	term.types("\x03")
	term.until(func(line string) bool { return strings.Contains(line, "second signal") })
	_ = term.cmd.Wait()
	require.Equal(t, exit.Signal+9, term.cmd.ProcessState.ExitCode())
	require.True(t, isFree(nodes))
}
