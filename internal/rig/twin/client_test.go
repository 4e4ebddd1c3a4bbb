//go:build integration

package twin_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/rig/twin"
)

func TestCommandsOfAClientHaveTheirOwnTypes(t *testing.T) {
	node := twin.New("run0", start)
	var mu sync.Mutex
	c, ctx := twin.Client("node", func(_ context.Context, cmd redis.Cmder) error {
		mu.Lock()
		defer mu.Unlock()
		value, err := node.Do(start, cmd.Args())
		return twin.Answer(cmd, value, err)
	}, nil), t.Context()
	defer c.Close()
	require.NoError(t, c.Set(ctx, "k", "v", time.Minute).Err())
	require.Equal(t, "v", c.Get(ctx, "k").Val())
	require.ErrorIs(t, c.Get(ctx, "none").Err(), redis.Nil)
	set, err := c.SetNX(ctx, "k", "w", time.Minute).Result()
	require.NoError(t, err)
	require.False(t, set)
	set, err = c.SetNX(ctx, "new", "w", time.Minute).Result()
	require.NoError(t, err)
	require.True(t, set)
	require.EqualValues(t, 2, c.Exists(ctx, "k", "new", "none").Val())
	require.InDelta(t, time.Minute, c.PTTL(ctx, "k").Val(), float64(time.Second))
	require.True(t, c.PExpire(ctx, "k", time.Hour).Val())
	require.EqualValues(t, -2, c.PTTL(ctx, "none").Val())
	require.Equal(t, []string{"k", "new"}, c.Keys(ctx, "*").Val())
	require.Equal(t, "PONG", c.Ping(ctx).Val())
	require.Equal(t, "string", c.Type(ctx, "k").Val())
	require.Contains(t, c.Info(ctx, "server").Val(), "run_id:run0\r\n")
	require.Equal(t, start, time.Duration(c.Time(ctx).Val().UnixNano()))
	require.EqualValues(t, 1, c.HSet(ctx, "h", "f", "v").Val())
	require.EqualValues(t, 1, c.Del(ctx, "h").Val())
	require.NoError(t, c.ScriptFlush(ctx).Err())
	require.True(t, redis.HasErrorPrefix(c.EvalSha(ctx, "f00", []string{"k"}).Err(), "NOSCRIPT"))
	require.NoError(t, c.FlushAll(ctx).Err())

	cmds, err := c.Pipelined(ctx, func(p redis.Pipeliner) error { // runs in any order
		p.Set(ctx, "a", "1", 0)
		p.Set(ctx, "b", "2", 0)
		p.Get(ctx, "none")
		return nil
	})
	require.NoError(t, err)
	require.Equal(t, "1", c.Get(ctx, "a").Val())
	require.Equal(t, "2", c.Get(ctx, "b").Val())
	require.ErrorIs(t, cmds[2].Err(), redis.Nil)

	require.ErrorContains(t, c.XLen(ctx, "x").Err(), "unknown command")
	require.ErrorContains(t, twin.Answer(redis.NewFloatCmd(ctx, "get"), "1", nil), "does not fit")
}

func TestAClientWithoutADialerPanicsOnSubscribe(t *testing.T) {
	c := twin.Client("node", nil, nil)
	defer c.Close()
	require.PanicsWithValue(t, "twin: the client of node has no dial function", func() {
		_ = c.Subscribe(context.Background(), "channel").Ping(context.Background())
	})
}
