package conformance_test

import (
	"bytes"
	"context"
	"testing"
	"time"
	"unsafe"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

// lend calls use with a string whose bytes are overwritten afterwards, as Fiber does with those of a request.
func lend(text string, use func(string)) {
	buffer := []byte(text)
	use(unsafe.String(&buffer[0], len(buffer)))
	copy(buffer, bytes.Repeat([]byte("?"), len(buffer)))
}

func leasesOutliveTheCallersStrings(t *testing.T, f fixture) {
	var l, prefixed *distlock.Locker
	lend("web-7", func(name string) { l = f.locker(t, distlock.Config{Owner: name}) })
	lend("ca", func(prefix string) { prefixed = f.locker(t, distlock.Config{KeyPrefix: prefix}) })

	if f.server != nil {
		lend("cart", f.server.Delete)
	}

	var h *distlock.Handle
	var err error
	lend("cart", func(key string) { h, err = l.Acquire(background, key) })
	require.NoError(t, err)
	require.Equal(t, "cart", h.Key())
	f.requireEverywhere(t, "cart", h.Token())
	lend("rt", func(key string) { _, err = prefixed.TryAcquire(background, key) })
	require.ErrorContains(t, err, `"cart": held by web-7`)

	info, err := h.Detach()
	require.NoError(t, err)
	lend(info.Key, func(key string) {
		lend(info.Token, func(token string) { h, err = l.Resume(background, distlock.Info{Key: key, Token: token}) })
	})
	require.NoError(t, err)
	require.NoError(t, h.Extend(background, 0))
	require.NoError(t, h.Release(background))
	f.requireFree(t, "cart")

	var g *distlock.Group
	lend("order", func(key string) {
		keys := []string{key, "stock"}
		g, err = l.AcquireAll(background, keys)
		clear(keys)
	})
	require.NoError(t, err)
	require.Equal(t, "order", g.Handle("order").Key())
	require.NoError(t, g.Release(background))
	f.requireFree(t, "order")
}

func aQueueOutlivesTheKeyOfItsFirstCaller(t *testing.T, f fixture) {
	h, err := f.locker(t, distlock.Config{}).Acquire(background, "cart")
	require.NoError(t, err)
	l, results := f.locker(t, distlock.Config{}), make(chan error)
	wait := func(ctx context.Context, key string) {
		redistest.MarkCaller(l)
		results <- l.Do(ctx, key, func(context.Context) error { return nil }, distlock.WithWait(time.Minute))
	}
	lend("cart", func(key string) {
		ctx, hangUp := context.WithCancel(background)
		go wait(ctx, key)
		requireWaiters(t, l, 1)
		go wait(background, "cart")
		requireWaiters(t, l, 2)
		hangUp()
		require.ErrorIs(t, <-results, context.Canceled)
	})
	require.NoError(t, h.Release(background))
	require.NoError(t, <-results)
}

func eventsOutliveTheCallersStrings(t *testing.T, f fixture) {
	keys := make(chan string, 100)
	keep := func(e distlock.Event) { keys <- e.Key }
	l := f.locker(t, distlock.Config{Trace: &distlock.Trace{Vote: keep, GaveUp: keep}})
	lend("cart", func(key string) {
		_, _ = l.Inspect(background, key)
		_, _ = l.List(background, key)
		require.NoError(t, l.Close())
		_, _ = l.Acquire(background, key)
	})
	require.GreaterOrEqual(t, len(keys), 3)
	for len(keys) > 0 {
		require.Equal(t, "cart", <-keys)
	}
}
