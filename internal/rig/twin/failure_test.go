//go:build integration

package twin_test

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/rig/twin"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/test/redistest"
)

// setup are the steps before a failure. They load all scripts and set some keys.
var setup = []step{
	plain("script", "load", scripts.Acquire.Source()),
	plain("script", "load", scripts.Accept.Source()),
	plain("script", "load", scripts.Extend.Source()),
	plain("script", "load", scripts.Release.Source()),
	plain("script", "load", scripts.Complete.Source()),
	plain("script", "load", scripts.Inspect.Source()),
	plain("script", "load", scripts.HandOver.Source()),
	plain("script", "load", scripts.Enqueue.Source()),
	plain("script", "load", scripts.Raise.Source()),
	evalSHA(scripts.Acquire, 3, "held", "held:dead", "held:fence", "me", "3600000", "0"),
	evalSHA(scripts.Acquire, 3, "mine", "mine:dead", "mine:fence", "me", "3600000", "0"),
	plain("set", "endless", "me"),
	evalSHA(scripts.Acquire, 3, "handed", "handed:dead", "handed:fence", "me", "3600000", "0"),
	evalSHA(scripts.Acquire, 3, "done", "done:dead", "done:fence", "me", "3600000", "0"),
	plain("zadd", "queue", "1", "pdistlock:wake:one"),
	plain("zadd", "queue", "2", "pdistlock:wake:two"),
	plain("pexpire", "queue", "3600000"),
	plain("zadd", "kept", "1", "pdistlock:wake:one"),
	plain("pexpire", "kept", "9000000"),
	plain("set", "wrong", "x", "px", "9000000"),
}

// requests take each path through each script.
var requests = []step{
	evalSHA(scripts.Acquire, 3, "free", "free:dead", "free:fence", "me", "3600000", "0"),
	evalSHA(scripts.Acquire, 2, "free", "free:dead", "me", "3600000", "0"),
	evalSHA(scripts.Acquire, 3, "held", "held:dead", "held:fence", "other", "3600000", "0"),
	evalSHA(scripts.Acquire, 3, "mine", "mine:dead", "mine:fence", "me", "60000", "0"),
	evalSHA(scripts.Acquire, 3, "mine", "mine:dead", "mine:fence", "me", "7200000", "0"),
	evalSHA(scripts.Acquire, 3, "endless", "endless:dead", "endless:fence", "me", "7200000", "0"),
	evalSHA(scripts.Acquire, 2, "endless", "endless:dead", "me", "7200000", "0"),
	evalSHA(scripts.Raise, 1, "mine:fence", "0", "60000"),
	evalSHA(scripts.Accept, 2, "mine", "mine:fence", "me", "9007199254740990", "60000"),
	evalSHA(scripts.Accept, 2, "mine", "mine:fence", "other", "7", "60000"),
	evalSHA(scripts.Extend, 2, "mine", "mine:fence", "me", "9000000"),
	evalSHA(scripts.Extend, 2, "mine", "mine:fence", "me", "600000000"),
	evalSHA(scripts.Extend, 2, "held", "mine:fence", "other", "600000000"),
	evalSHA(scripts.Extend, 2, "free", "mine:fence", "me", "600000000"),
	evalSHA(scripts.Release, 2, "held", "held:dead", "other", "60000", scripts.BuryAlways),
	evalSHA(scripts.Release, 2, "free", "free:dead", "other", "60000", scripts.BuryIfMissing),
	evalSHA(scripts.Release, 2, "mine", "mine:dead", "me", "60000", scripts.BuryAlways),
	evalSHA(scripts.Release, 2, "held", "held:dead", "me", "60000", scripts.BuryIfMissing),
	evalSHA(scripts.HandOver, 6, "none", "none:dead", "none:dead2", "r", "q", "none:fence",
		"me", "60000", scripts.BuryIfMissing, "next", "3600000", "-7"),
	evalSHA(scripts.HandOver, 6, "handed", "handed:dead", "handed:dead2", "r", "q", "handed:fence",
		"me", "60000", scripts.BuryIfMissing, "next", "3600000", "0"),
	evalSHA(scripts.HandOver, 5, "handed", "handed:dead", "handed:dead2", "r", "q", "me", "60000", scripts.BuryIfMissing, "next", "7200000", "0"),
	evalSHA(scripts.HandOver, 6, "handed", "handed:dead", "handed:dead2", "r", "q", "held:fence",
		"next", "60000", scripts.BuryAlways, "me", "3600000", "0"),
	evalSHA(scripts.Complete, 3, "held", "held:dead", "held:success", "other", "60000", "other/completed", "3600000"),
	evalSHA(scripts.Complete, 3, "none", "none:dead", "none:success", "me", "60000", "me/completed", "3600000"),
	evalSHA(scripts.Complete, 4, "done", "done:dead", "done:success", "wrong", "me", "60000", "me/completed", "3600000"),
	evalSHA(scripts.Complete, 4, "done", "done:dead", "done:success", "wrong", "me", "60000", "me/completed", "3600000"),
	evalSHA(scripts.Enqueue, 2, "endless", "kept", "pdistlock:wake:two", "0", "60000"),
	evalSHA(scripts.Enqueue, 2, "endless", "queue", "pdistlock:wake:two", "0", "7200000"),
	evalSHA(scripts.Enqueue, 2, "endless", "wrong", "pdistlock:wake:two", "0", "7200000"),
	evalSHA(scripts.Enqueue, 2, "endless", "queue", scripts.PassOn),
	evalSHA(scripts.Enqueue, 2, "none", "queue", scripts.PassOn),
	evalSHA(scripts.Release, 4, "endless", "endless:dead", "r", "queue", "me", "60000", scripts.BuryIfMissing, "pdistlock:wake:none"),
	evalSHA(scripts.Release, 4, "endless", "endless:dead", "r", "wrong", "me", "60000", scripts.BuryIfMissing, "pdistlock:wake:none"),
	evalSHA(scripts.Inspect, 3, "endless", "held:fence", "done:success"),
	plain("evalsha", strings.Repeat("0", 40), 1, "k"),
	{args: []any{"EVAL", scripts.Inspect.Source(), 2, "endless", "held:fence"}},
	plain("set", "a", "b"),
	plain("get", "held:fence"),
	plain("pexpire", "held:fence", 100),
	plain("pexpire", "none", 100),
	plain("exists", "held"),
	plain("pttl", "endless"),
	plain("type", "endless"),
	plain("hset", "h", "f", "v"),
	plain("zadd", "queue", "3", "pdistlock:wake:one"),
	plain("zrange", "queue", "0", "-1"),
	plain("zrem", "queue", "pdistlock:wake:one"),
	plain("del", "none"),
	plain("flushall"),
}

func TestFailuresAreThoseOfRedis(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name    string
		failure *twin.Failure
		apply   func(server *redistest.Server)
	}{
		{"out of memory", twin.OutOfMemory, func(s *redistest.Server) { s.Do("config", "set", "maxmemory", 1) }},
		{"read only", twin.ReadOnly, (*redistest.Server).Demote},
		{"misconfigured", twin.Misconfigured, breakSnapshots},
		{"unauthenticated", twin.Unauthenticated, func(s *redistest.Server) { s.Do("config", "set", "requirepass", "secret") }},
		{"no permission", twin.NoPermission, func(s *redistest.Server) { s.Do("acl", "setuser", "default", "-eval", "-evalsha") }},
		{"no key permission", twin.NoKeyPermission, func(s *redistest.Server) { s.Do("acl", "setuser", "default", "resetkeys") }},
		{"wrong type", nil, func(s *redistest.Server) { s.Do("del", "held:fence"); s.Do("hset", "held:fence", "f", "v") }},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			server := redistest.Start(t)
			p := newRedisPair(t, server)
			for _, s := range setup {
				p.step(s)
			}
			c.apply(server)
			p.twin.Fail(c.failure)
			if c.failure == nil {
				_, _ = p.twin.Do(p.now(), []any{"del", "held:fence"})
				_, _ = p.twin.Do(p.now(), []any{"hset", "held:fence", "f", "v"})
			}
			for _, s := range requests {
				// Redis closes the connection after a protocol error, which go-redis may notice too late. Permissions
				// are checked when a connection is made. go-redis repeats what a replica refuses.
				p.client = redis.NewClient(&redis.Options{Addr: server.Addr(), MaxRetries: -1})
				p.step(s)
				require.NoError(t, p.client.Close())
			}
		})
	}
}

// breakSnapshots removes the directory in which a server saves its data.
func breakSnapshots(s *redistest.Server) {
	dir := s.Do("config", "get", "dir").(map[any]any)["dir"].(string)
	if err := os.RemoveAll(dir); err != nil {
		panic(err)
	}
	s.Do("config", "set", "save", "3600 1")
	s.Do("bgsave")
	s.Await(func() bool {
		return strings.Contains(s.Do("info", "persistence").(string), "rdb_last_bgsave_status:err")
	})
}

func TestLoadingIsThatOfRedis(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, "--key-load-delay", "50", "--loading-process-events-interval-bytes", "1024")
	fill := server.Client().Pipeline()
	for i := range 50_000 { // take some seconds to load
		fill.Set(context.Background(), fmt.Sprint(i), i, 0)
	}
	_, err := fill.Exec(context.Background())
	require.NoError(t, err)
	server.Do("save")
	server.Kill()
	server.Restart()

	n := twin.New("run", 0)
	n.Fail(twin.Loading)
	client := server.Client()
	for _, s := range []step{
		requests[0], plain("script", "flush"), plain("get", "1"), plain("set", "a", "b"), plain("ping"),
	} {
		_, want := n.Do(0, s.args)
		require.EqualError(t, want, twin.Loading.Text)
		err := client.Do(context.Background(), s.args...).Err()
		require.ErrorContains(t, err, "LOADING ", s)
		require.EqualError(t, want, strings.Replace(err.Error(), "Valkey", "Redis", 1), s)
	}
}
