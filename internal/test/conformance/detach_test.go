package conformance_test

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
)

func leaseMoves(t *testing.T, f fixture) {
	here, there := f.locker(t, distlock.Config{Owner: "web"}), f.locker(t, distlock.Config{})
	h, err := here.Acquire(background, "k", distlock.WithTTL(time.Minute))
	require.NoError(t, err)
	f.requireEverywhere(t, "k", h.Token())
	sent, err := h.Detach()
	require.NoError(t, err)
	require.NoError(t, h.Release(background))
	_, err = here.TryAcquire(background, "k")
	require.ErrorIs(t, err, distlock.ErrHeld, "the token is no leftover of this Locker")
	require.NoError(t, here.Close())

	message, err := json.Marshal(sent)
	require.NoError(t, err)
	var info distlock.Info
	require.NoError(t, json.Unmarshal(message, &info))
	resumed, err := there.Resume(background, info)
	require.NoError(t, err)
	require.Equal(t, h.FencingToken(), resumed.FencingToken())
	require.Equal(t, time.Minute, resumed.Info().TTL)
	require.NoError(t, resumed.Extend(background, 0))
	f.requireEverywhere(t, "k", h.Token())
	require.NoError(t, resumed.Release(background))
	f.requireFree(t, "k")
}

func foreignLeaseIsResumed(t *testing.T, f fixture) {
	l, info := f.locker(t, distlock.Config{TTL: time.Hour}), distlock.Info{Key: "k", Token: "c2VjcmV0Cg=="}
	for _, n := range f.nodes[:f.majority()-1] {
		require.True(t, n.setNX(t, "k", info.Token, time.Minute))
	}
	_, err := l.Resume(background, distlock.Info{Key: "k", Token: "another"})
	require.ErrorIs(t, err, distlock.ErrLost)

	require.True(t, f.nodes[len(f.nodes)-1].setNX(t, "k", info.Token, time.Minute))
	h, err := l.Resume(background, info)
	require.NoError(t, err)
	require.Zero(t, h.FencingToken())
	require.Greater(t, f.nodes[0].ttl(t, "k"), time.Minute)
	require.NoError(t, h.Release(background))
	f.requireFree(t, "k")

	info.Token = "on a minority"
	for _, n := range f.nodes[:f.majority()-1] {
		require.True(t, n.setNX(t, "k", info.Token, time.Minute))
	}
	_, err = l.Resume(background, info)
	require.ErrorIs(t, err, distlock.ErrLost)
	f.requireFree(t, "k")
}

func wrongFencingToken(t *testing.T, f fixture) {
	const wrong = 1 << 52
	l := f.locker(t, distlock.Config{})
	h, err := l.Acquire(background, "k")
	require.NoError(t, err)
	f.requireEverywhere(t, "k", h.Token())
	resumed, err := l.Resume(background, distlock.Info{Key: "k", Token: h.Token(), FencingToken: wrong})
	require.NoError(t, err)
	for _, n := range f.nodes[f.majority():] {
		n.delete(t, "k")
	}
	require.NoError(t, resumed.Extend(background, 0))
	f.requireEverywhere(t, "k", h.Token())
	require.NoError(t, resumed.Release(background))
	f.requireFree(t, "k")

	for _, n := range f.nodes[:f.majority()-1] { // so that the repaired nodes must vote
		require.True(t, n.setNX(t, "k", "another", time.Minute))
	}
	next, err := l.Acquire(background, "k")
	require.NoError(t, err)
	require.Greater(t, next.FencingToken(), h.FencingToken())
	require.Less(t, next.FencingToken(), int64(wrong))
}

func dataIsNotResumed(t *testing.T, f fixture) {
	for _, c := range f.clients {
		require.NoError(t, c.Set(background, "k", "on", 0).Err())
	}
	l := f.locker(t, distlock.Config{})
	_, err := l.Resume(background, distlock.Info{Key: "k", Token: "on"})
	require.ErrorIs(t, err, distlock.ErrLost)
	require.NoError(t, l.Close())
	for _, c := range f.clients {
		require.EqualValues(t, -1, c.PTTL(background, "k").Val())
	}
}
