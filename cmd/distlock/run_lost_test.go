//go:build unix

package main

import (
	"testing"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/cmd/distlock/internal/exit"
)

// shortLease returns flags for a lease that is renewed each second.
func shortLease(nodes []*miniredis.Miniredis, more ...string) []string {
	return args(flags(nodes), "--ttl", "3s", "--node-timeout", "1s", more)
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
			require.Contains(t, stderr, "killing the command: it has not ended within "+grace)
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
	require.Contains(t, stderr, "lost before the command ended")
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
