//go:build integration && unix

package main

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/cmd/distlock/internal/exit"
)

// writeProgram writes an executable file. Its tests are not parallel: a process that is forked
// meanwhile would have the file open for writing, so that it cannot be run.
func writeProgram(t *testing.T, text string) (path string) {
	t.Helper()
	path = filepath.Join(t.TempDir(), "the-job")
	require.NoError(t, os.WriteFile(path, []byte(text), 0o700))
	return path
}

func TestAScriptWithoutAnInterpreterIsRunByTheShell(t *testing.T) {
	nodes := startNodes(t, 1)
	const body = "echo \"$0 <$1> <$2> $DISTLOCK_KEY\"; exit 3\n"
	for _, text := range []string{body, "# größe\n" + body, "\n#!/none\n" + body, "#!\n" + body, body + "\x00\x01 an archive"} {
		path := writeProgram(t, text)
		t.Setenv("PATH", filepath.Dir(path))
		for _, name := range []string{path, filepath.Base(path)} {
			stdout, stderr := startSession(t, binary, args("run", flags(nodes), "--", name, "-a b", "")...).endsWith(3)
			require.Equal(t, []string{path + " <-a b> <> job"}, stdout)
			require.Empty(t, stderr)
		}
	}
	startSession(t, binary, args("run", flags(nodes), "--", writeProgram(t, ""))...).endsWith(0)
	startSession(t, binary, args("run", flags(nodes), "--", writeProgram(t, ": 'a\rb'"))...).endsWith(0)
}

func TestTheMessageSaysWhatIsWrongWithAProgram(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("other systems parse #! differently")
	}
	nodes := startNodes(t, 1)
	for _, c := range []struct {
		text, message string
		code          int
	}{
		{"#!/bin/sh\r\necho ran\r\n", "CRLF", exit.NotFound},
		{"#!/usr/bin/env sh\r\necho ran\r\n", "CRLF", exit.NotFound},
		{"echo ran\r\n", "CRLF", exit.CannotRun},
		{"#!/bin/sh\recho ran\r", "end in CR:", exit.NotFound},
		{"#!/bin/sh\recho ran\n", "end in CR:", exit.NotFound},
		{"#!/usr/bin/env sh\recho ran\r", "end in CR:", exit.NotFound},
		{"# a comment\recho ran\n", "end in CR:", exit.CannotRun},
		{"true\recho ran\r", "end in CR:", exit.CannotRun},
		{"# a comment\recho ran\r", "end in CR:", exit.CannotRun},
		{"\ufeff#!/bin/sh\necho ran\n", "byte order mark", exit.CannotRun},
		{"\ufeff# a comment\necho ran\n", "byte order mark", exit.CannotRun},
		{"\xff\xfe#\x00!\x00", "byte order mark", exit.CannotRun},
		{"#! /no/python -u\necho ran\n", `the interpreter "/no/python" in its first line (#!) was not found`, exit.NotFound},
		{"#!/\necho ran\n", `the interpreter "/" in its first line (#!) cannot be run`, exit.CannotRun},
		{"\x7fELF\necho ran\n", "neither a script nor a program for this system", exit.CannotRun},
		{"\xcf\xfa\xed\xfe\x0c\x00\x00\x01\necho ran\n", "neither a script nor a program for this system", exit.CannotRun},
	} {
		path := writeProgram(t, c.text)
		stdout, stderr := startSession(t, binary, args("run", flags(nodes), "--once", "1h", "--", path)...).endsWith(c.code)
		require.Empty(t, stdout, "%q", c.text)
		require.Contains(t, stderr, c.message, "%q", c.text)
		require.Contains(t, stderr, path)
		require.True(t, isFree(nodes))
	}
}

func TestAScriptThatWorksWithCRLFGetsNoMessage(t *testing.T) {
	nodes := startNodes(t, 1)
	_, stderr := startSession(t, binary, args("run", flags(nodes), "--", writeProgram(t, "#!/bin/echo x\r\n"))...).endsWith(0)
	require.Empty(t, stderr)
}

func TestAProgramIsFoundWhereAShellFindsIt(t *testing.T) {
	nodes := startNodes(t, 1)
	for _, text := range []string{"#!/bin/sh\necho ran\n", "echo ran\n"} {
		dir := filepath.Dir(writeProgram(t, text))
		later := filepath.Dir(writeProgram(t, "echo the wrong one\n"))
		t.Chdir(dir)
		for _, path := range []string{".", "", ":" + later, "/none::" + later, "../" + filepath.Base(dir) + ":" + later} {
			t.Setenv("PATH", path)
			stdout, stderr := startSession(t, binary, args("run", flags(nodes), "--", "the-job")...).endsWith(0)
			require.Equal(t, []string{"ran"}, stdout, "PATH=%s", path)
			require.Empty(t, stderr)
		}
	}
	require.NoError(t, os.Unsetenv("PATH"))
	runUnderLock(t, flags(nodes), "exit 3").endsWith(3)
	startSession(t, binary, args("run", flags(nodes), "--", "the-job")...).endsWith(exit.NotFound)
}

func TestACommandLineInOneArgumentGetsTheAdviceToUseAShell(t *testing.T) {
	nodes := startNodes(t, 1)
	script := filepath.Join(t.TempDir(), "the job")
	require.NoError(t, os.WriteFile(script, []byte("#!/none\n"), 0o700))
	for command, advised := range map[string]bool{
		"pg_dump db | gzip": true, "/bin/echo a >/dev/null": true, "true;true": true, "no-such-program": false, script: false,
	} {
		_, stderr := startSession(t, binary, args("run", flags(nodes), "--", command)...).endsWith(exit.NotFound)
		require.Equal(t, advised, strings.Contains(stderr, "sh -c"), stderr)
	}
}
