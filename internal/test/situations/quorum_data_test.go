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
