//go:build integration && unix

package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/cmd/distlock/internal/exit"
)

// holdLock starts a run that holds its lease until the test ends or calls end. It returns the
// expansion of variables in the command's environment.
func holdLock(t *testing.T, options []string, variables string) (values string, end func()) {
	t.Helper()
	s := runUnderLock(t, options, `echo "`+variables+`"; read wait; exit 0`)
	end = func() {
		if s.cmd.ProcessState == nil {
			require.NoError(t, s.stdin.Close())
			s.endsWith(0)
		}
	}
	t.Cleanup(end)
	return s.line(), end
}

func TestPermitsAdmitSeveralRuns(t *testing.T) {
	t.Parallel()
	two := args(flags(startNodes(t, 3)), "--permits", "2")
	first, _ := holdLock(t, two, "$DISTLOCK_PERMIT")
	second, end := holdLock(t, two, "$DISTLOCK_PERMIT")
	require.ElementsMatch(t, []string{"0", "1"}, []string{first, second})
	_, stderr := runUnderLock(t, two, "echo ran").endsWith(exit.Held)
	require.Contains(t, stderr, "none of 2 permits is free")

	third := runUnderLock(t, args(two, "--wait", "1h"), "echo $DISTLOCK_PERMIT")
	end()
	stdout, _ := third.endsWith(0)
	require.Equal(t, []string{second}, stdout)
}

func TestThePermitOfAnOuterRunIsNotInherited(t *testing.T) {
	t.Setenv("DISTLOCK_PERMIT", "7")
	permit, _ := holdLock(t, flags(startNodes(t, 1)), "$DISTLOCK_PERMIT")
	require.Equal(t, "0", permit)
}

func TestReadersAdmitEachOtherAndExcludeAWriter(t *testing.T) {
	t.Parallel()
	writer := flags(startNodes(t, 3))
	reader := args(writer, "--shared")
	fencing, end := holdLock(t, reader, "$DISTLOCK_FENCING_TOKEN")
	require.Equal(t, "0", fencing)
	runUnderLock(t, reader, "exit 3").endsWith(3)
	_, stderr := runUnderLock(t, writer, "echo ran").endsWith(exit.Held)
	require.Contains(t, stderr, "readers have the lock")
	end()
	holdLock(t, args(writer, "--wait", "1h"), "")
	runUnderLock(t, reader, "echo ran").endsWith(exit.Held)
}

func TestUsageErrorsOfPermitsAndReaders(t *testing.T) {
	requireUsageErrors(t, map[string]string{
		"--permits 0":           "--permits is 0: it must be from 1 to 1024",
		"--permits -1":          "--permits is -1",
		"--permits 1025":        "--permits is 1025",
		"--permits 2 --shared":  "--shared and --permits do not go together",
		"--permits 2 --once 1h": "--once and --permits do not go together",
		"--permits 2 --keep":    "--keep and --permits do not go together",
		"--shared --once 1h":    "--once and --shared do not go together",
		"--shared --keep":       "--keep and --shared do not go together",
	})
}
