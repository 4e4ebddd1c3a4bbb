//go:build integration && unix

package main

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/cmd/distlock/internal/exit"
)

// nest returns the command line of runs within each other, from the outside in, around "echo ran". Each
// level is the options of a run, for the key "job" unless they name one, or else a call of env.
func nest(nodes []*miniredis.Miniredis, levels ...string) (line []string) {
	for _, level := range levels {
		switch options := strings.Fields(level); {
		case strings.HasPrefix(level, "env "):
			line = args(line, options)
		case strings.HasPrefix(level, "--key "):
			line = args(line, binary, "run", flags(nodes)[2:], options, "--")
		default:
			line = args(line, binary, "run", flags(nodes), options, "--")
		}
	}
	return args(line, "echo", "ran")
}

func TestARunThatAnOuterRunBlocksFailsAtOnce(t *testing.T) {
	t.Parallel()
	for _, levels := range [][]string{
		{"", ""},
		{"--once 1h", "--once 1h"},
		{"--once 1h", "--quiet --held-code 0"},
		{"--once 1h", "--once 1h --wait 0 --quiet --held-code 0"},
		{"--keep", "--keep"},
		{"", "--key other", "--wait 1h"},
		{"", "--shared --wait 1h"},
		{"--shared", "--wait 1h"},
		{"--shared", "--once 1h"},
		{"--permits 2", "--wait 1h"},
		{"--permits 2", "--permits 2", "--permits 2 --wait 1h"},
	} {
		t.Run(strings.Join(levels, ">"), func(t *testing.T) {
			t.Parallel()
			nodes := startNodes(t, 1)
			stdout, stderr := startSession(t, "env", nest(nodes, levels...)...).endsWith(exit.Usage)
			require.Empty(t, stdout)
			require.Contains(t, stderr, "nested in another distlock run of the key job")
			require.True(t, isFree(nodes))
			require.False(t, nodes[0].Exists("{job}:success"))
		})
	}
}

func TestANestedRunIsRecognizedWhileAMinorityIsDown(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 3)
	line := nest(nodes, "", "--wait 1h")
	nodes[0].Close()
	startSession(t, "env", line...).endsWith(exit.Usage)
}

func TestANestedRunIsRecognizedIfTheOuterRunHasHalfOfItsServers(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 2)
	env, _ := holdLock(t, flags(nodes[:1]), inheritance)
	startSession(t, "env", nest(nodes, env, "--quiet --held-code 0")...).endsWith(exit.Usage)
}

func TestANestedRunThatNeedNotWaitDoesItsWork(t *testing.T) {
	t.Parallel()
	for _, levels := range [][]string{
		{"", "--key other"},
		{"--shared", "--shared"},
		{"--permits 2", "--permits 2"},
		{"", "--permits 2"},
		{"--shared", "--permits 2"},
	} {
		stdout, stderr := startSession(t, "env", nest(startNodes(t, 1), levels...)...).endsWith(0)
		require.Equal(t, []string{"ran"}, stdout, levels)
		require.Empty(t, stderr)
	}
}

// inheritance is what a command passes on to an inner run, as arguments of env.
const inheritance = "env DISTLOCK_LEASES=$DISTLOCK_LEASES"

func TestANestedRunDoesNotWaitForThePermitOfAThirdRun(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 1)
	lockAsOther(t, nodes...)
	env, _ := holdLock(t, args(flags(nodes), "--permits", "2"), inheritance)
	_, stderr := startSession(t, "env", nest(nodes, env, "--permits 2 --wait 1h")...).endsWith(exit.Usage)
	require.Contains(t, stderr, "holds a permit, and no other is free")
	// Permit 1 is not in the way of a plain lock.
	startSession(t, "env", nest(nodes, env, "")...).endsWith(exit.Held)
}

func TestANestedReaderOvertakesAWaitingWriter(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 1)
	env, end := holdLock(t, args(flags(nodes), "--shared"), inheritance)
	writer := runUnderLock(t, args(flags(nodes), "--wait", "1h"), "exit 3")
	require.Eventually(t, func() bool { return nodes[0].Exists("{job}:distlock:writers") }, testTimeout, time.Millisecond)
	stdout, _ := startSession(t, "env", nest(nodes, env, "--shared")...).endsWith(0)
	require.Equal(t, []string{"ran"}, stdout)
	end()
	writer.endsWith(3)
}

func TestARunIsOrdinaryIfTheOuterRunHasEnded(t *testing.T) {
	t.Parallel()
	for _, kind := range [][]string{nil, {"--shared"}} {
		nodes := startNodes(t, 1)
		env, end := holdLock(t, args(flags(nodes), kind), inheritance)
		end()
		_, end = holdLock(t, args(flags(nodes), kind), "")
		startSession(t, "env", nest(nodes, env, "")...).endsWith(exit.Held)
		waiter := startSession(t, "env", nest(nodes, env, "--wait 1h")...)
		require.Eventually(t, func() bool { return nodes[0].Exists("{job}:queue") }, testTimeout, time.Millisecond)
		end()
		waiter.endsWith(0)
	}
}

func TestARunIsOrdinaryOnOtherServers(t *testing.T) {
	t.Parallel()
	env, _ := holdLock(t, flags(startNodes(t, 1)), inheritance)
	others := startNodes(t, 1)
	startSession(t, "env", nest(others, env, "")...).endsWith(0)
	lockAsOther(t, others...)
	startSession(t, "env", nest(others, env, "")...).endsWith(exit.Held)
}

func TestAnInnerRunThatSkipsIsNoSuccessOfTheOuterRuns(t *testing.T) {
	t.Parallel()
	const skips = "--quiet --held-code 0"
	for _, levels := range [][]string{
		{"--key outer --once 1h", skips},
		{"--key outer --keep", skips},
		{"--key outer --once 1h", "--key middle", skips},
		{"--key outer --once 1h", "--key middle --once 1h", "--once 1h --wait 0 " + skips},
	} {
		nodes, dir := startNodes(t, 1), t.TempDir()
		line := args("TMPDIR="+dir, nest(nodes, levels...))
		lockAsOtherRun(t, nodes...)
		stdout, stderr := startSession(t, "env", line...).endsWith(0)
		require.Empty(t, stdout, levels)
		require.Empty(t, stderr, levels)
		require.False(t, nodes[0].Exists("outer"), levels)
		left, _ := os.ReadDir(dir)
		require.Empty(t, left)

		nodes[0].Del("job")
		stdout, _ = startSession(t, "env", line...).endsWith(0)
		require.Equal(t, []string{"ran"}, stdout, levels)
		require.True(t, nodes[0].Exists("outer"), levels)
	}
}

func TestAnInnerRunThatCannotReportItsSkipFails(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 1)
	lockAsOtherRun(t, nodes...)
	line := args("TMPDIR="+t.TempDir()+"/missing", nest(nodes, "--key outer --once 1h", "--quiet --held-code 0"))
	_, stderr := startSession(t, "env", line...).endsWith(exit.Held)
	require.Contains(t, stderr, "TMPDIR")
	require.False(t, nodes[0].Exists("outer"))
}

func TestAnInnerRunThatFindsItsJobDoneIsNoSkip(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 1)
	startSession(t, "env", nest(nodes, "--once 1h")...).endsWith(0)
	stdout, _ := startSession(t, "env", nest(nodes, "--key outer --once 1h", "--quiet --held-code 0")...).endsWith(0)
	require.Empty(t, stdout)
	require.True(t, nodes[0].Exists("outer"))
}
