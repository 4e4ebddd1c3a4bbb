package locker_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/assemble"
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/test/tier"
	"github.com/lilith/distlock/memory"
)

func ExampleLocker_List() {
	locker, err := memory.New(distlock.Config{KeyPrefix: "shop:", Owner: "web-7"})
	if err != nil {
		fmt.Println(err)
		return
	}
	ctx := context.Background()
	for _, key := range []string{"order:42", "report", "order:17"} {
		if _, err := locker.Acquire(ctx, key); err != nil {
			fmt.Println(err)
			return
		}
	}

	entries, err := locker.List(ctx, "order:")
	if err != nil {
		fmt.Println(err)
		return
	}
	for _, e := range entries {
		fmt.Println(e.Key, "is held by", e.Owner)
	}
	// Output:
	// order:17 is held by web-7
	// order:42 is held by web-7
}

// A listingStore is a fakeStore whose List returns each key twice, as SCAN may.
type listingStore struct {
	*fakeStore
	lists     atomic.Int64
	onInspect func(context.Context, *backend.InspectResult) // may be nil
}

func (s *listingStore) List(ctx context.Context, req backend.ListRequest) backend.ListResult {
	s.lists.Add(1)
	res := s.store.List(ctx, req)
	res.Keys = append(res.Keys, res.Keys...)
	return res
}

func (s *listingStore) Inspect(ctx context.Context, req backend.InspectRequest) backend.InspectResult {
	res := s.store.Inspect(ctx, req)
	if s.onInspect != nil {
		s.onInspect(ctx, &res)
	}
	return res
}

// newListingLocker returns a Locker that holds the keys k0, k1 and so on.
func newListingLocker(t *testing.T, cfg distlock.Config, locks int) (*distlock.Locker, *listingStore) {
	t.Helper()
	store := &listingStore{fakeStore: newFakeStore()}
	l, err := assemble.Locker(store, cfg)
	require.NoError(t, err)
	for i := range locks {
		_, err := l.Acquire(background, fmt.Sprint("k", i))
		require.NoError(t, err)
	}
	return l, store
}

func requireListError(t *testing.T, l *distlock.Locker, want ...error) error {
	t.Helper()
	entries, err := l.List(background, "k")
	require.Nil(t, entries)
	var failed *distlock.OperationError
	require.ErrorAs(t, err, &failed)
	require.Equal(t, "list", failed.Op)
	require.Equal(t, "k", failed.Key)
	require.Len(t, failed.Votes, 1)
	for _, target := range want {
		require.ErrorIs(t, err, target)
	}
	return err
}

func TestAListThatCannotBeginSendsNothing(t *testing.T) {
	l, store := newListingLocker(t, distlock.Config{}, 0)
	var noContext context.Context
	_, err := l.List(noContext, "k")
	require.ErrorIs(t, err, distlock.ErrInvalidArgument)
	for _, prefix := range []string{"", string(make([]byte, 1<<20+1))} {
		_, err = l.List(background, prefix)
		require.ErrorIs(t, err, distlock.ErrInvalidArgument)
	}
	require.NoError(t, l.Close())
	_, err = l.List(background, "k")
	require.ErrorIs(t, err, distlock.ErrClosed)
	require.Zero(t, store.lists.Load())
}

func TestListInspectsEachKeyOnceAndFewAtATime(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		l, store := newListingLocker(t, distlock.Config{}, 1000)
		var inspections atomic.Int64
		proceed := make(chan struct{})
		store.onInspect = func(context.Context, *backend.InspectResult) {
			inspections.Add(1)
			<-proceed
		}
		go func() {
			synctest.Wait()
			if n := inspections.Load(); n != 128 {
				t.Errorf("%d inspections at a time", n)
			}
			close(proceed)
		}()
		entries, err := l.List(background, "k")
		require.NoError(t, err)
		require.Len(t, entries, 1000)
		require.EqualValues(t, 1000, inspections.Load())
	})
}

func TestListFailsWhileTheServerIsDown(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		var votes []string
		l, store := newListingLocker(t, distlock.Config{
			Trace: &distlock.Trace{Vote: func(e distlock.Event) { votes = append(votes, e.Op+" "+e.Key) }},
		}, 1)
		store.server.SetDown(true)
		start := time.Now()
		_ = requireListError(t, l, distlock.ErrUnavailable)
		require.Equal(t, 200*time.Millisecond, time.Since(start))
		require.Equal(t, []string{"acquire k0", "list k"}, votes)
	})
}

func TestListAsksTwiceAboutAKeyOnWhichTheNodesDisagree(t *testing.T) {
	l, store := newListingLocker(t, distlock.Config{}, 1)
	failures := 1
	store.onInspect = func(_ context.Context, res *backend.InspectResult) {
		if failures--; failures >= 0 {
			res.Verdict = backend.Unanswered
		}
	}
	entries, err := l.List(background, "k")
	require.NoError(t, err)
	require.Len(t, entries, 1)

	failures = 2
	err = requireListError(t, l, distlock.ErrUnavailable)
	require.ErrorContains(t, err, `list "k": Redis is unavailable; it is unknown whether "k0" is held`+"\n\tmemory: held")
}

func TestListEndsWithItsContext(t *testing.T) {
	l, store := newListingLocker(t, distlock.Config{}, 1000)
	ctx, cancel := context.WithCancelCause(background)
	store.onInspect = func(context.Context, *backend.InspectResult) { cancel(errWork) }
	entries, err := l.List(ctx, "k")
	require.Nil(t, entries)
	require.ErrorIs(t, err, context.Canceled)
	require.ErrorIs(t, err, errWork)
}

func TestCloseEndsAList(t *testing.T) {
	l, store := newListingLocker(t, distlock.Config{}, 1000)
	store.onInspect = func(ctx context.Context, _ *backend.InspectResult) {
		_ = l.Close()
		<-ctx.Done()
	}
	require.NotErrorIs(t, requireListError(t, l, distlock.ErrClosed), context.Canceled)
}
