//go:build integration

package situations_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/rig/resp"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/test/redistest"
)

const aToken = "91c4d7f0-3e5a-4b6c-8d7e-0f1a2b3c4d5e"

// fillWithLocks gives each server the locks job:1 to job:n.
func fillWithLocks(n int, servers ...*redistest.Server) {
	for _, s := range servers {
		s.Do("EVAL", "for i = 1, ARGV[1] do redis.call('SET', 'job:' .. i, ARGV[2], 'EX', 3600) end", 0, n, aToken)
	}
}

// lockJobs acquires n locks and returns their keys in order.
func lockJobs(t *testing.T, l *distlock.Locker, n int) (keys []string) {
	for i := range n {
		keys = append(keys, mustLock(t, l, fmt.Sprint("job:", i)).Key())
	}
	slices.Sort(keys)
	return keys
}

func listJobs(ctx context.Context, l *distlock.Locker) (keys []string, err error) {
	entries, err := l.List(ctx, "job:")
	for _, e := range entries {
		keys = append(keys, e.Key)
	}
	return keys, err
}

func requireJobs(t *testing.T, l *distlock.Locker, want []string) {
	t.Helper()
	keys, err := listJobs(boundedContext(t), l)
	require.NoError(t, err)
	require.Equal(t, want, keys)
}

func TestListWorksOnEachKindOfClient(t *testing.T) {
	onKinds(t, slices.Concat(topologies, wrappedKinds), func(t *testing.T, d *deployment) {
		cfg := patientConfig()
		want := lockJobs(t, d.locker(t, cfg, clientOptions{}), 3)
		for _, cfg.NoPipelining = range []bool{false, true} {
			requireJobs(t, d.locker(t, cfg, clientOptions{}), want)
		}
	})
}

func TestListShowsWhatInspectShows(t *testing.T) {
	onOneAndThree(t, func(t *testing.T, servers []*redistest.Server) {
		l := newLocker(t, patientConfig(), redistest.Clients(servers)...)
		mustLock(t, l, "job:held")
		mustLock(t, l, "job:shared", distlock.WithShared())
		require.NoError(t, second(l.Once(background, "job:completed", time.Hour, noWork)))
		timeless := func(s distlock.Status) distlock.Status {
			s.Remaining, s.SinceSuccess = min(s.Remaining, 1), min(s.SinceSuccess, 1)
			if len(s.Votes) > 1 { // The slowest node of a quorum may lag behind, and with it the fencing token.
				s.Votes, s.FencingToken = nil, 0
			} else {
				s.Votes[0].Latency, s.Votes[0].Remaining = 0, min(s.Votes[0].Remaining, 1)
			}
			return s
		}
		entries, err := l.List(background, "job:")
		require.NoError(t, err)
		require.Len(t, entries, 3)
		for _, e := range entries {
			want, err := l.Inspect(background, e.Key)
			require.NoError(t, err)
			require.Equal(t, timeless(want), timeless(e.Status), e.Key)
		}
	})
}

func TestListReadsEachLockOfASingleNodeOnce(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	fillWithLocks(10, server)
	var inspections atomic.Int64
	addr := redistest.NewFilter(t, server.Addr(), func(request []string, forward func([]string) string) string {
		if slices.Contains(request, scripts.Inspect.SHA()) || slices.Contains(request, scripts.Inspect.Source()) {
			inspections.Add(1)
		}
		return forward(request)
	})
	keys, err := listJobs(background, newLocker(t, patientConfig(), redistest.NewClient(t, addr)))
	require.NoError(t, err)
	require.Len(t, keys, 10)
	require.Zero(t, inspections.Load())
}

func TestListLeavesOutALockThatExpiresDuringTheScan(t *testing.T) {
	t.Parallel()
	const key, left = "job:1", 200 * time.Millisecond
	server := redistest.Start(t)
	fillWithLocks(1, server)
	var scans atomic.Int64
	addr := redistest.NewFilter(t, server.Addr(), func(request []string, forward func([]string) string) string {
		switch {
		case request[0] != "scan":
			return forward(request)
		case scans.Add(1) == 1:
			server.Do("PEXPIRE", key, left.Milliseconds())
			return "*2\r\n$1\r\n1\r\n" + resp.Array(key)
		}
		time.Sleep(left) // The second page takes the rest of the lease.
		server.Do("DEL", key)
		return "*2\r\n$1\r\n0\r\n" + resp.Array()
	})
	keys, err := listJobs(background, newLocker(t, patientConfig(), redistest.NewClient(t, addr)))
	require.NoError(t, err)
	require.Empty(t, keys)
}

func TestListNeedsNoPermissionForTheCompanionsOfOtherData(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	server.Do("ACL", "SETUSER", "app", "on", ">secret", "~job:*", "~{job:*", "&*", "+@all")
	server.Do("SET", "job:a}b", "data", "EX", 3600) // The names of its companions begin with another hash tag.
	client := redis.NewClient(&redis.Options{Addr: server.Addr(), Username: "app", Password: "secret"})
	t.Cleanup(func() { _ = client.Close() })
	l := newLocker(t, patientConfig(), client)
	requireJobs(t, l, lockJobs(t, l, 10))
}

// An opaqueClient embeds two clients, so the library does not know which one gets the commands.
type (
	opaqueClient struct{ opaqueCommands }

	opaqueCommands struct {
		redis.UniversalClient
		*otherClient
	}
	otherClient struct{ embedsInterface }
)

func TestListRefusesAClientOfAnUnknownKind(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	l := newLocker(t, patientConfig(),
		opaqueClient{opaqueCommands{server.Client(), &otherClient{embedsInterface{server.Client()}}}})
	lockJobs(t, l, 1)
	_, err := listJobs(background, l)
	require.ErrorIs(t, err, distlock.ErrRejected)
	require.ErrorContains(t, err, "servers that SCAN would miss")
}

// A patternHook puts a prefix before the pattern of SCAN.
type patternHook struct{ prefixHook }

func (h *patternHook) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		if args := cmd.Args(); cmd.Name() == "scan" {
			args[3] = h.prefix(ctx) + args[3].(string)
		}
		return next(ctx, cmd)
	}
}

func (*patternHook) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}

func TestListBehindAPrefixHookReturnsTheLocksOfItsTenant(t *testing.T) {
	type tenantKey struct{}
	prefix := func(ctx context.Context) string { return fmt.Sprintf("{%v}:", ctx.Value(tenantKey{})) }
	onKinds(t, topologies, func(t *testing.T, d *deployment) {
		cfg := patientConfig()
		cfg.NoPipelining = true
		mustLock(t, d.locker(t, cfg, clientOptions{}), "job:without a hook")
		keysOnly := d.locker(t, cfg, clientOptions{}, &prefixHook{prefix: prefix})
		patternsToo := d.locker(t, cfg, clientOptions{}, &prefixHook{prefix: prefix}, &patternHook{prefixHook{prefix: prefix}})
		for _, tenant := range []string{"a", "b"} {
			ctx := context.WithValue(boundedContext(t), tenantKey{}, tenant)
			require.NoError(t, second(keysOnly.Once(ctx, "job:"+tenant, time.Hour, noWork)))
			require.NoError(t, second(keysOnly.Acquire(ctx, "job:"+tenant+":running")))
			first, err := keysOnly.Acquire(ctx, "job:"+tenant+":workers", distlock.WithPermits(2))
			require.NoError(t, err)
			require.NoError(t, second(keysOnly.Acquire(ctx, first.Key(), distlock.WithPermits(2))))
			require.NoError(t, first.Release(ctx))
			for _, l := range []*distlock.Locker{keysOnly, patternsToo} {
				keys, err := listJobs(ctx, l)
				require.NoError(t, err)
				require.Equal(t, []string{"job:" + tenant, "job:" + tenant + ":running", first.Key()}, keys)
			}
		}
	})
}

func TestListRefusesAHookThatHidesKeysFromScan(t *testing.T) {
	t.Parallel()
	client, cfg := redistest.Start(t).Client(), patientConfig()
	cfg.NoPipelining = true
	client.AddHook(&patternHook{prefixHook{prefix: func(context.Context) string { return "staging:" }}})
	_, err := listJobs(background, newLocker(t, cfg, client))
	require.ErrorIs(t, err, distlock.ErrRejected)
	require.ErrorContains(t, err, "a hook")
}

func TestARefusedScanNamesThePermission(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	server.Do("ACL", "SETUSER", "app", "on", ">secret", "~*", "&*", "+@all", "-scan", "-strlen")
	client := redis.NewClient(&redis.Options{Addr: server.Addr(), Username: "app", Password: "secret"})
	t.Cleanup(func() { _ = client.Close() })
	l := newLocker(t, patientConfig(), client)
	want := lockJobs(t, l, 1)
	_, err := listJobs(background, l)
	require.ErrorIs(t, err, distlock.ErrRejected)
	require.ErrorContains(t, err, "+scan")
	runPrintedACLLine(t, server, err.Error())
	requireJobs(t, l, want)

	server.Do("ACL", "SETUSER", "app", "-strlen", "-type")
	requireJobs(t, l, want)
}

// Redis counts an error that a script catches, and operators have alerts on that count.
func TestListCausesNoErrorOnTheServer(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	server.Do("HSET", "job:session", "user", 7)
	server.Do("ZADD", "job:ranking", 1, "first")
	server.Do("EXPIRE", "job:session", 3600)
	server.Do("EXPIRE", "job:ranking", 3600)
	l := newLocker(t, patientConfig(), server.Client())
	requireJobs(t, l, lockJobs(t, l, 1))
	require.NotContains(t, server.Do("INFO", "errorstats"), "WRONGTYPE")
}

func TestListTransfersNoForeignValue(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	server.Do("SET", "job:cached", strings.Repeat("x", 1<<20), "EX", 3600)
	var received atomic.Int64
	addr := redistest.NewFilter(t, server.Addr(), func(request []string, forward func([]string) string) string {
		reply := forward(request)
		received.Add(int64(len(reply)))
		return reply
	})
	requireJobs(t, newLocker(t, patientConfig(), redistest.NewClient(t, addr)), nil)
	require.Less(t, received.Load(), int64(1<<16))
}

// Lists follow each other for longer than the TTL, however fast the machine is.
func TestLeasesAreRenewedDuringALongList(t *testing.T) {
	onOneAndThree(t, func(t *testing.T, servers []*redistest.Server) {
		const locks, ttl = 20_000, 3 * time.Second
		fillWithLocks(locks, servers...)
		l := newLocker(t, distlock.Config{TTL: time.Hour, NodeTimeout: 5 * time.Second}, redistest.Clients(servers)...)
		var handles []*distlock.Handle
		for i := range 10 {
			handles = append(handles, mustLock(t, l, fmt.Sprint("lease:", i), distlock.WithTTL(ttl), distlock.WithAutoExtend()))
		}
		for handles[0].IsHeld() && handles[0].Info().Extensions < 4 {
			keys, err := listJobs(t.Context(), l)
			require.NoError(t, err)
			require.Len(t, keys, locks)
		}
		for _, h := range handles {
			require.NoError(t, h.Err())
			require.NoError(t, h.Release(background))
		}
	})
}

// The time for each lock should not depend on their number.
func BenchmarkList(b *testing.B) {
	for _, nodes := range []int{1, 3} {
		for _, locks := range []int{10_000, 100_000} {
			b.Run(fmt.Sprintf("nodes=%d/locks=%d", nodes, locks), func(b *testing.B) {
				servers := redistest.StartN(b, nodes)
				fillWithLocks(locks, servers...)
				l, err := lockerOn(patientConfig(), redistest.Clients(servers)...)
				require.NoError(b, err)
				defer redistest.Close(b, l)
				for b.Loop() {
					entries, err := l.List(background, "job:")
					require.NoError(b, err)
					require.Len(b, entries, locks)
				}
				b.ReportMetric(float64(b.Elapsed().Microseconds())/float64(b.N*locks), "µs/lock")
			})
		}
	}
}
