//go:build integration

package server_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/single"
)

// addForeignData stores keys that resemble those of locks. It returns a function that reads their
// values and expiry times.
func addForeignData(s *redistest.Server, prefix string) (read func() map[any]any) {
	const id = "0b0e7c1e-3f4a-4b6c-9d8e-1a2b3c4d5e6f"
	lasting := [][]any{
		{"HSET", prefix + "customer", "owner", "Ada"},
		{"SET", prefix + "setting", id},
		{"RPUSH", prefix + "jobs", id},
	}
	expiring := [][]any{
		{"SET", prefix + "cache", "text"},
		{"SET", prefix + "session", id},
		{"SET", prefix + "login", "ada/" + id},
		{"HSET", prefix + "cart", "owner", "Ada"},
		{"ZADD", prefix + "ranking", 1, id},
		{"ZADD", scripts.QueueKey(prefix + "mail"), 1, id},
		{"SET", scripts.FenceKey(prefix + "session"), 42},
		{"SET", prefix + "import:success", id},
		{"SET", prefix + "letter:dead:" + id, ""},
	}
	if prefix == "" {
		lasting = append(lasting, []any{"SET", scripts.GuardKey("shop:", 1), "none 1700000000000 30000"})
		expiring = append(expiring, []any{"SET", "marked-by-chance", "0b0e7c1e-d15c-4b6c-9d8e-1a2b3c4d5e6f"})
	}
	all := append(lasting, expiring...)
	for _, command := range all {
		s.Do(command...)
	}
	for _, command := range expiring {
		s.Do("EXPIRE", command[1], 3599)
	}
	return func() map[any]any {
		data := make(map[any]any)
		for _, command := range all {
			hours := (s.Do("TTL", command[1]).(int64) + 1800) / 3600
			data[command[1]] = []any{s.Do("DUMP", command[1]), hours}
		}
		return data
	}
}

// addLocks holds a lock of each kind. It also leaves the counters of two free ones, one of whose names
// addForeignData uses.
func addLocks(t *testing.T, s *redistest.Server, prefix string) (held []any) {
	acquire := func(key string, cfg distlock.Config, opts ...distlock.Option) *distlock.Handle {
		cfg.KeyPrefix, cfg.TTL, cfg.NodeTimeout = prefix, time.Hour, longTimeout
		l, err := single.New(s.Client(), cfg)
		require.NoError(t, err)
		t.Cleanup(func() { _ = l.Close() })
		h, err := l.Acquire(t.Context(), key, opts...)
		require.NoError(t, err)
		return h
	}
	acquire("named", distlock.Config{Owner: "host"})
	acquire("unfenced", distlock.Config{NoFencing: prefix != ""}) // Without a prefix, only its counter shows a lock.
	acquire("polled", distlock.Config{NoWakeups: true})
	acquire("read", distlock.Config{}, distlock.WithShared())
	for _, key := range []string{"free", "customer"} {
		require.NoError(t, acquire(key, distlock.Config{}).Release(t.Context()))
	}
	return []any{prefix + "named", prefix + "unfenced", prefix + "polled", prefix + "read"}
}

func TestFaultsOnExistingServersChangeOnlyLocks(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	for name, c := range map[string]struct {
		fault       func(pick int) chaos.Fault
		locksLeft   int
		needsPrefix bool
	}{
		"delete":    {fault: func(i int) chaos.Fault { return chaos.DeleteLock{Pick: i} }},
		"evict":     {fault: func(int) chaos.Fault { return chaos.Evict{} }},
		"overwrite": {fault: func(i int) chaos.Fault { return chaos.Usurp{Pick: i, Overwrite: true} }},
		"usurp":     {fault: func(i int) chaos.Fault { return chaos.Usurp{Pick: i} }, locksLeft: 4},
		"forward":   {fault: func(int) chaos.Fault { return chaos.JumpClock{By: time.Hour} }, needsPrefix: true},
		"back":      {fault: func(int) chaos.Fault { return chaos.JumpClock{By: -time.Hour} }, needsPrefix: true, locksLeft: 4},
	} {
		for _, prefix := range []string{"", "app:", `a*[p]?\:`} {
			if c.needsPrefix && prefix == "" {
				continue
			}
			t.Run(name+","+prefix, func(t *testing.T) {
				s.Do("FLUSHALL")
				held := addLocks(t, s, prefix)
				read := addForeignData(s, prefix)
				before := read()
				cluster, err := chaos.Connect([]string{"redis://" + s.Addr()}, chaos.ClusterOptions{Prefix: prefix})
				require.NoError(t, err)
				injected := 0
				for pick := range 25 { // more than there are keys
					if heal, err := c.fault(pick).Inject(t.Context(), cluster); err == nil {
						require.NoError(t, heal(t.Context()))
						injected++
					}
				}
				require.NoError(t, cluster.Close())
				require.Equal(t, before, read())
				require.Positive(t, injected)
				require.EqualValues(t, c.locksLeft, s.Do(append([]any{"EXISTS"}, held...)...))
			})
		}
	}
}

func TestHealingUsurpKeepsWhatAProgramHasStoredMeanwhile(t *testing.T) {
	t.Parallel()
	c := connect(t, chaos.Embedded(t, 1), chaos.ClusterOptions{})
	n := c.Nodes()[0]
	do(t, n, "HSET", "customer", "name", "Ada")
	do(t, n, "SET", scripts.FenceKey("order"), "1700000000000000", "EX", 3600)
	heal, err := chaos.Usurp{}.Inject(t.Context(), c)
	require.NoError(t, err)
	do(t, n, "HSET", "order", "item", "book")
	require.NoError(t, heal(t.Context()))
	require.Equal(t, []any{"item"}, do(t, n, "HKEYS", "order"))
}
