//go:build integration && unix

package main

import (
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/cmd/distlock/internal/connect"
	"github.com/lilith/distlock/cmd/distlock/internal/exit"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/single"
)

// shortLease returns flags for a lease that is renewed at least once a second. The default grace of such a lease
// would be too short for a command on a busy machine.
func shortLease(nodes []*miniredis.Miniredis, more ...string) []string {
	return args(flags(nodes), "--ttl", "3s", "--node-timeout", "1s", "--grace", "10s", more)
}

// takeOver gives the key to another owner on a majority.
func takeOver(t *testing.T, nodes []*miniredis.Miniredis) {
	t.Helper()
	for _, n := range nodes[:len(nodes)/2+1] {
		n.Del("job")
	}
	lockAsOther(t, nodes[:len(nodes)/2+1]...)
}

func TestALostLeaseEndsTheCommandBySIGTERM(t *testing.T) {
	t.Parallel()
	for name, lose := range map[string]func(*testing.T, []*miniredis.Miniredis){
		"taken by another": takeOver,
		"nodes down": func(_ *testing.T, nodes []*miniredis.Miniredis) {
			for _, n := range nodes[:2] {
				n.Close()
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			nodes := startNodes(t, 3)
			lost := []string{nodes[0].Addr(), nodes[1].Addr()}
			s := runUnderLock(t, shortLease(nodes, "--grace", "10m"),
				`trap 'echo ended; exit 0' TERM; echo held; while :; do sleep 0.05; done`)
			require.Equal(t, "held", s.line())
			lose(t, nodes)
			stdout, stderr := s.endsWith(exit.Lost) // although the command returned 0
			require.Equal(t, []string{"ended"}, stdout)
			require.Contains(t, stderr, "lease lost")
			for _, node := range lost {
				require.Contains(t, stderr, node, "the error of each node")
			}
			require.NotContains(t, stderr, "killing")
			_, failed, _ := strings.Cut(stderr, "the release has failed")
			require.NotContains(t, failed, nodes[2].Addr(), "a healthy node")
			require.True(t, name == "nodes down" || failed == "", stderr)
			require.Equal(t, name == "nodes down", strings.Contains(stderr, "raise --ttl"), stderr)
			require.Equal(t, name == "nodes down", strings.Contains(stderr, "for all of it, set --ttl 30m"), stderr)
		})
	}
}

func TestRenewEveryEndsTheCommandLongBeforeTheUsualRenewal(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"--verbose", "--once=1h", "--shared"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			nodes := startNodes(t, 1)
			s := runUnderLock(t, args(flags(nodes), "--ttl", "1h", "--renew-every", "50ms", mode), `echo held; exec sleep 3600`)
			require.Equal(t, "held", s.line())
			nodes[0].Del("job")
			_, stderr := s.endsWith(exit.Lost)
			require.Contains(t, stderr, "lease lost")
		})
	}
}

func TestACommandThatIgnoresSIGTERMIsKilledAfterTheGrace(t *testing.T) {
	t.Parallel()
	for _, grace := range []string{"0s", "300ms"} {
		t.Run(grace, func(t *testing.T) {
			t.Parallel()
			nodes := startNodes(t, 3)
			s := runUnderLock(t, shortLease(nodes, "--grace", grace),
				`trap '' TERM; echo held; while :; do sleep 0.05; done`)
			require.Equal(t, "held", s.line())
			takeOver(t, nodes)
			_, stderr := s.endsWith(exit.Lost)
			require.Contains(t, stderr, "killing the program: it has not ended within "+grace)
		})
	}
}

func TestALostLeaseEndsChildProcesses(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 3)
	// The command ends at SIGTERM, but its child ignores it.
	s := runUnderLock(t, shortLease(nodes, "--grace", "300ms"),
		`sh -c 'trap "" TERM; echo held; while :; do sleep 0.05; done' & wait`)
	require.Equal(t, "held", s.line())
	takeOver(t, nodes)
	_, stderr := s.endsWith(exit.Lost)
	require.Contains(t, stderr, "killing")
}

func TestALostLeaseEndsAStoppedCommand(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 3)
	s := runUnderLock(t, shortLease(nodes, "--grace", "10m"), `echo held; kill -STOP $$`)
	require.Equal(t, "held", s.line())
	takeOver(t, nodes)
	s.endsWith(exit.Lost)
}

func TestALossFoundByTheReleaseIsReported(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 3)
	s := runUnderLock(t, args(flags(nodes), "--ttl", "1h"), `echo held; read wait; exit 0`)
	require.Equal(t, "held", s.line())
	takeOver(t, nodes)
	require.NoError(t, s.stdin.Close())
	_, stderr := s.endsWith(exit.Lost)
	require.Contains(t, stderr, "lost before the program ended")
	require.Equal(t, "another", must(nodes[0].Get("job")))
}

func TestTheLeaseIsRenewedWhileTheCommandRuns(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 1)
	s := runUnderLock(t, args(flags(nodes), "--ttl", "6s", "--node-timeout", "2s"), `echo held; read wait; exit 0`)
	require.Equal(t, "held", s.line())
	low := false // the remaining time has fallen below 5 s
	require.Eventually(t, func() bool {
		left := nodes[0].TTL("job")
		low = low || left < 5*time.Second
		return low && left > 5*time.Second
	}, testTimeout, 10*time.Millisecond)
	require.NoError(t, s.stdin.Close())
	s.endsWith(0)
}

func TestTheLeaseEndsEarlyEnoughForTheCommandToStop(t *testing.T) {
	t.Parallel()
	for name, j := range map[string]*job{
		"plain": {permits: 1}, "wait": {permits: 1, wait: time.Hour}, "keep": {permits: 1, keep: true},
		"permits": {permits: 2}, "shared": {shared: true}, "once": {once: time.Hour},
	} {
		for grace, want := range map[time.Duration]time.Duration{0: 0, 5 * time.Minute: 5 * time.Minute, time.Hour: 20 * time.Minute} {
			signals := make(chan os.Signal)
			var left time.Duration
			j.grace, j.Target = grace, &connect.Target{Key: "job", Config: distlock.Config{
				TTL: time.Hour, NodeTimeout: 10 * time.Second,
				Trace: &distlock.Trace{Acquired: func(e distlock.Event) {
					left = time.Until(e.ValidUntil)
					signals <- os.Interrupt // so that no command is started
				}},
			}}
			l, err := single.New(redistest.NewClient(t, startNodes(t, 1)[0].Addr()), j.Config)
			require.NoError(t, err)
			if j.once > 0 {
				err = j.runOnce(t.Context(), l, signals)
			} else {
				_, err = j.acquire(t.Context(), l, signals)
			}
			redistest.Close(t, l)
			require.ErrorContains(t, err, "before the program was started")
			require.InDelta(t, want.Minutes(), (time.Hour - left).Minutes(), 2, "%s with --grace %v", name, grace)
		}
	}
}

func TestAFullStandardErrorDoesNotDelaySIGTERM(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 1)
	const unread = `exec 3>&1 4<&0; "$@" 2>&1 >&3 | { read wait <&4; cat >/dev/null; }`
	s := startSession(t, "sh", args("-c", unread, "sh", binary, "run", shortLease(nodes), "--", "sh", "-c",
		`trap 'echo ended; exit' TERM; yes >&2 & echo held; wait`)...)
	require.Equal(t, "held", s.line())
	takeOver(t, nodes)
	require.Equal(t, "ended", s.line())
	require.NoError(t, s.stdin.Close())
	s.endsWith(0)
}

func TestAFullStandardErrorDelaysNeitherSIGKILLNorTheRelease(t *testing.T) {
	t.Parallel()
	const unread = `exec 3>&1 4<&0; "$@" 2>&1 >&3 | { read wait <&4; cat >/dev/null; }`
	nodes := startNodes(t, 1)
	s := startSession(t, "sh", args("-c", unread, "sh", binary, "run", flags(nodes),
		"--timeout", "1s", "--grace", "100ms", "--", "sh", "-c", `trap '' TERM; echo $$ $DISTLOCK_KEY; exec yes >&2`)...)
	pid, key, _ := strings.Cut(s.line(), " ")
	require.NotEmpty(t, key)
	require.Eventually(t, func() bool { return exec.Command("sh", "-c", "kill -0 "+pid).Run() != nil && !nodes[0].Exists(key) },
		20*time.Second, 50*time.Millisecond)
	require.NoError(t, s.stdin.Close())
	s.endsWith(0)
}

func TestAFullStandardErrorThatIsClosedKeepsTheExitCode(t *testing.T) {
	t.Parallel()
	const unread = `exec 3>&1 4<&0; { "$@" 2>&1 >&3; echo $? >&3; } | { read wait <&4; }`
	nodes := startNodes(t, 1)
	s := startSession(t, "sh", args("-c", unread, "sh", binary, "run", flags(nodes),
		"--timeout", "1s", "--", "sh", "-c", `echo $DISTLOCK_KEY; exec yes >&2`)...)
	key := s.line()
	require.Eventually(t, func() bool { return !nodes[0].Exists(key) }, 20*time.Second, 200*time.Millisecond)
	require.NoError(t, s.stdin.Close())
	require.Equal(t, "124", s.line())
}

func TestTheCommandDoesNotInheritAnIgnoredSIGPIPE(t *testing.T) {
	t.Parallel()
	code, stdout, _ := asProcess(t, args("run", flags(startNodes(t, 1)), "--", "sh", "-c", "kill -PIPE $$; echo survived")...)
	require.Equal(t, 128+13, code)
	require.Empty(t, stdout)
}

// freeze makes the node answer no further request.
func freeze(t *testing.T, node *miniredis.Miniredis) {
	t.Helper()
	node.Lock()
	t.Cleanup(node.Unlock)
}

func TestALossByAServerThatHangsNamesTheServerAndTheFlag(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 1)
	addr := nodes[0].Addr()
	s := runUnderLock(t, shortLease(nodes), `echo held; exec sleep 1000`)
	require.Equal(t, "held", s.line())
	freeze(t, nodes[0])
	_, stderr := s.endsWith(exit.Lost)
	require.Contains(t, stderr, addr)
	require.Contains(t, stderr, "raise --ttl")
	require.NotContains(t, stderr, "extend it earlier")
}

func TestALeaseThatExpiresAfterTheCommandIsNoLossWithKeep(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 1)
	s := runUnderLock(t, shortLease(nodes, "--keep"), `echo held; read wait; exit 0`)
	require.Equal(t, "held", s.line())
	freeze(t, nodes[0])
	require.NoError(t, s.stdin.Close())
	s.rest()
	if stderr := s.wait(); !strings.Contains(stderr, "ending the program") { // as on a busy machine
		require.Zero(t, s.cmd.ProcessState.ExitCode(), stderr)
		require.Contains(t, stderr, "the lock may be free before its TTL is over")
	}
}
