package locker_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
)

func TestANilHandleActsLikeALostLease(t *testing.T) {
	var h *distlock.Handle
	requireOver(t, h, distlock.ErrLost)
	require.ErrorIs(t, h.Extend(background, 0), distlock.ErrLost)
	require.ErrorIs(t, h.Release(background), distlock.ErrLost)
	require.ErrorIs(t, h.Complete(background, time.Minute), distlock.ErrLost)
	_, err := h.Detach()
	require.ErrorIs(t, err, distlock.ErrLost)
	ctx, cancel := h.Context(background)
	defer cancel()
	require.ErrorIs(t, context.Cause(ctx), distlock.ErrLost)
	require.Zero(t, h.Info())
	require.Zero(t, h.ValidUntil())
	require.Empty(t, h.Key()+h.Token())
	require.Zero(t, h.FencingToken())
	require.Zero(t, h.Permit())
	require.ErrorIs(t, distlock.FromContext(ctx).Release(background), distlock.ErrLost)
	require.ErrorIs(t, distlock.FromContext(ctx).Extend(background, 0), distlock.ErrLost)
}

func TestANilGroupActsLikeLostLeases(t *testing.T) {
	var g *distlock.Group
	require.ErrorIs(t, g.Extend(background, 0), distlock.ErrLost)
	require.ErrorIs(t, g.Release(background), distlock.ErrLost)
	requireOver(t, g.Handle("k"), distlock.ErrLost)
	ctx, cancel := g.Context(background)
	defer cancel()
	require.ErrorIs(t, context.Cause(ctx), distlock.ErrLost)
}
