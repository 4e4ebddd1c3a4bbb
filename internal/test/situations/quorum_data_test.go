//go:build integration

package situations_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

// This file has what real servers of a quorum tell of the data that they have loaded.

// Each node needs five seconds for a snapshot that lacks the lock, so it seems to be past its pause when it first answers.
func TestAQuorumThatLoadsSlowlyGivesNoSecondOwner(t *testing.T) {
	t.Parallel()
	servers := redistest.StartN(t, 3, "--key-load-delay", "5000", "--loading-process-events-interval-bytes", "1024")
	for _, s := range servers {
		s.Do("EVAL", "for i = 1, 1000 do redis.call('SET', 'cache:' .. i, string.rep(i, 9)) end return 1", 0)
		s.Do("SAVE")
	}
	h := mustLock(t, newLocker(t, distlock.Config{}, redistest.Clients(servers)...), "k", distlock.WithTTL(time.Hour))
	await(t, "all nodes have the key", func() bool { return copies("k", servers...) == len(servers) })
	restartAll(0, servers...)
	for _, s := range servers {
		await(t, "the node has loaded its data", func() bool { return s.Try("EXISTS", "k") == nil })
	}
	newcomer := newLocker(t, distlock.Config{}, redistest.Clients(servers)...)
	requireKept(t, h, newcomer)
}

func TestANodeCountsBesideARefusalOnlyIfItHasFoundItsAppendOnlyFile(t *testing.T) {
	inParallel(t, []string{"found", "lost", "lost and rewritten"}, func(t *testing.T, file string) {
		servers := redistest.StartN(t, 3, durable...)
		for _, s := range servers {
			s.OutlastPause()
		}
		servers[0].Do("SET", "k", "another", "PX", time.Hour.Milliseconds())
		servers[1].Do("SET", "data", "any")
		dir := servers[1].Client().ConfigGet(background, "dir").Val()["dir"]
		servers[1].Kill()
		if file != "found" {
			files, err := filepath.Glob(filepath.Join(dir, "appendonly*"))
			require.NoError(t, err)
			require.NotEmpty(t, files)
			for _, name := range files {
				require.NoError(t, os.RemoveAll(name))
			}
		}
		servers[1].Restart()
		if file == "lost and rewritten" {
			servers[1].Do("BGREWRITEAOF")
			await(t, "the file is rewritten", func() bool {
				return !strings.Contains(fmt.Sprint(servers[1].Do("INFO", "persistence")), "aof_last_rewrite_time_sec:-1")
			})
		}
		servers[1].OutlastPause()
		l := newLocker(t, distlock.Config{TTL: time.Hour}, redistest.Clients(servers)...)
		if err := tryOnce(l, "k"); file == "found" {
			require.NoError(t, err)
		} else {
			require.ErrorIs(t, err, distlock.ErrUnavailable)
		}
	})
}
