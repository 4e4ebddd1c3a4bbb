//go:build integration && unix

package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/cmd/distlock/internal/exit"
	"github.com/lilith/distlock/internal/test/redistest"
)

func TestEachCommandNamesTheWayOutOfAMistypedGuard(t *testing.T) {
	t.Parallel()
	const marker = "shop:distlock:guard:1"
	const wayOut = `(?s)30h.*First\s+stop.*then\s+delete\s+the\s+key\s+"` + marker
	master := redistest.Start(t)
	redistest.Start(t).Follow(master)
	server := args("--node", master.Addr(), "--min-replicas", "1")
	wrong := args(server, "--key", "shop:long:export", "--failover-guard", "30h")
	right := args(server, "--key", "shop:order", "--ttl", "3s", "--failover-guard", "3s")

	_, stderr := runUnderLock(t, wrong, "true").endsWith(exit.Unavailable)
	require.Regexp(t, `shares its guard with the other keys under "shop:".*--guard-prefix`, stderr)
	_, stderr = runUnderLock(t, right, "true").endsWith(exit.Unavailable)
	require.Regexp(t, wayOut, stderr)
	require.NotContains(t, stderr, "--wait")
	status := newGuardedJob(t, "--node", master.Addr(), "--key", "shop:order").status
	require.Regexp(t, wayOut, status())
	require.Regexp(t, wayOut, status("--min-replicas", "1", "--failover-guard", "3s"))
	stdout, _ := startSession(t, binary, args("check", right, "--strict")...).endsWith(exit.False)
	require.Regexp(t, "(?s)risky.*"+wayOut, fmt.Sprint(stdout))

	master.Do("DEL", marker)
	_, stderr = runUnderLock(t, right, "true").endsWith(exit.Unavailable)
	require.NotRegexp(t, "mistake|shares its guard", stderr+status())
	_, stderr = runUnderLock(t, args(wrong, "--guard-prefix", "shop:long:"), "true").endsWith(exit.Unavailable)
	require.NotContains(t, stderr, "shares its guard")
	runUnderLock(t, args(right, "--wait", "1m"), "true").endsWith(0)
}

func TestARunNamesTheWayOutOfAMistypedPeriod(t *testing.T) {
	t.Parallel()
	const wayOut = "first correct it .* then free the key with distlock release"
	nodes := startNodes(t, 3)
	runUnderLock(t, args(flags(nodes), "--once", "12d"), "true").endsWith(0)

	_, stderr := runUnderLock(t, args(flags(nodes), "--once", "12h"), "false").endsWith(0)
	require.Regexp(t, "(?s)warning: job is skipped for another 28.*"+wayOut, stderr)
	for _, silent := range [][]string{{"--once", "12d"}, {"--once", "11d"}, {"--once", "12h", "--quiet"}} {
		_, stderr = runUnderLock(t, args(flags(nodes), silent), "false").endsWith(0)
		require.Empty(t, stderr)
	}
	_, stderr = runUnderLock(t, flags(nodes), "false").endsWith(exit.Held)
	require.Regexp(t, wayOut, stderr)
	require.NotRegexp(t, "held|refused|--wait", stderr)
	_, text, _ := statusOf(t, nodes...)
	require.Regexp(t, wayOut, text)
}

func TestAUsualPeriodGetsNoAdvice(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 1)
	runUnderLock(t, args(flags(nodes), "--once", "3d"), "true").endsWith(0)
	_, stderr := runUnderLock(t, flags(nodes), "false").endsWith(exit.Held)
	_, text, _ := statusOf(t, nodes...)
	require.Contains(t, text, "completed")
	require.NotContains(t, stderr+text, "mistake")
}

func TestAHeldKeyDoesNotReadLikeARefusedConnection(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 1)
	lockAsOther(t, nodes...)
	_, stderr := runUnderLock(t, flags(nodes), "false").endsWith(exit.Held)
	require.NotRegexp(t, "refused|distlock release", stderr)
	nodes[0].Del("job")
	acquire(t, newLocker(t, nodes[0], "web-7"), "job")
	_, stderr = runUnderLock(t, flags(nodes), "false").endsWith(exit.Held)
	require.Regexp(t, "(?s)--wait.*longer than this run's --ttl.*distlock release", stderr)
	_, stderr = runUnderLock(t, args(flags(nodes), "--ttl", "1h"), "false").endsWith(exit.Held)
	require.NotContains(t, stderr, "distlock release")
}

func TestNoFencingServesAServerWithoutTIME(t *testing.T) {
	t.Parallel()
	job := args("--node", redistest.Start(t, "--rename-command", "TIME", "").Addr(), "--key", "job")
	_, stderr := runUnderLock(t, job, "true").endsWith(exit.Unavailable)
	require.Contains(t, stderr, "--no-fencing")
	stdout, _ := startSession(t, binary, args("check", job)...).endsWith(exit.False)
	require.Contains(t, fmt.Sprint(stdout), "--no-fencing")

	startSession(t, binary, args("check", job, "--no-fencing")...).endsWith(0)
	inner := args(binary, "run", job, "--no-fencing", "--", "sh", "-c", "echo ${DISTLOCK_FENCING_TOKEN-unset}")
	stdout, _ = startSession(t, "env", args("DISTLOCK_FENCING_TOKEN=7", inner)...).endsWith(0)
	require.Equal(t, []string{"unset"}, stdout)
}

func TestAdviceOnAGuardConsidersKeep(t *testing.T) {
	t.Parallel()
	master := redistest.Start(t)
	redistest.Start(t).Follow(master)
	job := args("--node", master.Addr(), "--key", "job", "--min-replicas", "1", "--node-timeout", "10s")
	for _, guard := range []string{"--restart-guard", "--failover-guard"} {
		tooLong := args(job, guard, "30s", "--ttl", "30m")
		_, stderr := runUnderLock(t, tooLong, "true").endsWith(exit.Usage)
		require.Contains(t, stderr, "is enough")
		_, stderr = runUnderLock(t, args(tooLong, "--keep"), "true").endsWith(exit.Usage)
		require.NotContains(t, stderr, "is enough")
		require.Contains(t, stderr, "--keep then holds the lock for only that time")
		_, stderr = runUnderLock(t, args(job, guard, "30s", "--keep", "--wait", "1m"), "true").endsWith(exit.Usage)
		require.Contains(t, stderr, "for a --ttl above 30s, lengthen "+guard)
	}

	_, stderr := runUnderLock(t, args(job, "--failover-guard", "1h", "--keep"), "true").endsWith(exit.Unavailable)
	require.NotContains(t, stderr, "give a --wait", "--keep refuses such a wait")
	require.Contains(t, stderr, "run again when the guard is over")
}

func TestAdviceToRaiseTheTTLConsidersKeep(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 1)
	s := runUnderLock(t, shortLease(nodes, "--keep"), "echo held; exec sleep 1000")
	require.Equal(t, "held", s.line())
	nodes[0].Close()
	_, stderr := s.endsWith(exit.Lost)
	require.Regexp(t, "(?s)raise --ttl.*also keeps the lock for longer", stderr)
}

func TestDataWithoutAnExpiryIsNotAHeldKey(t *testing.T) {
	t.Parallel()
	for _, n := range []int{1, 3} {
		servers := redistest.StartN(t, n)
		options := args("--key", "job", "--node-timeout", "10s", "--quiet", "--held-code", "0")
		for _, s := range servers {
			options = append(options, "--node", s.Addr())
		}
		for _, data := range [][]any{
			{"SET", "job", `{"name":"Ada"}`},
			{"SET", "job", "22a0bd00-415c-4bd1-a50e-989b2375f64d"},
			{"HSET", "job", "name", "Ada"},
		} {
			for _, s := range servers {
				s.Do("DEL", "job")
				s.Do(data...)
			}
			for _, mode := range []string{"", "--wait 100ms", "--once 1h", "--once 1h --wait 1h", "--keep", "--shared"} {
				stdout, stderr := runUnderLock(t, args(options, strings.Fields(mode)), "echo ran").endsWith(exit.Unavailable)
				require.Empty(t, stdout)
				require.Contains(t, stderr, "use another --key", "%v with %s", data, mode)
				require.NotContains(t, stderr, "use --wait")
			}
		}
	}
}
