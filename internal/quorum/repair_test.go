package quorum_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/redlock"
)

// A lostKey is a hook for a node that grants each lock but has lost the key when it is extended. It answers
// an extension after answer is closed.
type lostKey struct {
	answer   chan struct{}
	acquired atomic.Int32
}

func (f *lostKey) DialHook(next redis.DialHook) redis.DialHook { return next }

func (f *lostKey) ProcessHook(redis.ProcessHook) redis.ProcessHook {
	return func(_ context.Context, cmd redis.Cmder) error {
		reply := int64(1)
		if args := cmd.Args(); len(args) > 1 {
			switch fmt.Sprint(args[1]) {
			case scripts.Acquire.SHA:
				f.acquired.Add(1)
			case scripts.Extend.SHA:
				<-f.answer
				reply = 0
			}
		}
		cmd.(interface{ SetVal(any) }).SetVal(reply)
		return nil
	}
}

func (f *lostKey) ProcessPipelineHook(redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	process := f.ProcessHook(nil)
	return func(ctx context.Context, cmds []redis.Cmder) error {
		for _, cmd := range cmds {
			_ = process(ctx, cmd)
		}
		return nil
	}
}

func TestALostKeyIsNotRepairedAfterTheLease(t *testing.T) {
	quick := func(context.Context) {}
	f := &lostKey{answer: make(chan struct{})}
	l, err := redlock.New([]redis.UniversalClient{newFakeClient(t, quick), newFakeClient(t, quick), clientWithHook(t, f)},
		distlock.Config{NodeTimeout: 20 * time.Second})
	require.NoError(t, err)
	h, err := l.TryAcquire(background, "k")
	require.NoError(t, err)
	require.Eventually(t, func() bool { return f.acquired.Load() == 1 }, time.Minute, time.Millisecond)
	require.NoError(t, h.Extend(background, 0), "two of three extend it")
	require.NoError(t, h.Release(background))
	close(f.answer)
	require.NoError(t, l.Close()) // waits for requests in flight
	require.EqualValues(t, 1, f.acquired.Load())
}
