package conformance_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/test/redistest"
)

var shared = distlock.WithShared()

// read gets a shared lease on "k", and waits until every node has it.
func (f fixture) read(t *testing.T, l *distlock.Locker, opts ...distlock.Option) *distlock.Handle {
	t.Helper()
	h, err := l.TryAcquire(background, "k", append(opts, shared)...)
	require.NoError(t, err)
	f.requireReader(t, h, true)
	return h
}

// requireReader waits until every Redis has the lease h, or none has.
func (f fixture) requireReader(t *testing.T, h *distlock.Handle, want bool) {
	t.Helper()
	for _, c := range f.clients {
		has := func() bool { return (c.ZScore(background, "k", h.Token()).Err() == nil) == want }
		require.Eventually(t, has, 10*time.Second, time.Millisecond)
	}
}

// requireAnnounced waits until l has one waiter, of which every Redis has a record in key.
func (f fixture) requireAnnounced(t *testing.T, l *distlock.Locker, key string) {
	t.Helper()
	requireWaiters(t, l, 1)
	for _, c := range f.clients {
		require.Eventually(t, func() bool { return c.Exists(background, key).Val() == 1 }, 10*time.Second, time.Millisecond)
	}
}

func readersExcludeWriters(t *testing.T, f fixture) {
	l := f.locker(t, distlock.Config{Owner: "web"})
	w, err := l.Acquire(background, "k")
	require.NoError(t, err)
	f.requireEverywhere(t, "k", w.Token())
	_, err = l.TryAcquire(background, "k", shared)
	require.ErrorIs(t, err, distlock.ErrHeld)
	require.NoError(t, w.Release(background))
	f.requireFree(t, "k")

	readers := []*distlock.Handle{f.read(t, l), f.read(t, f.locker(t, distlock.Config{}))}
	for i, h := range readers {
		require.Zero(t, h.FencingToken())
		status, err := l.Inspect(background, "k")
		require.NoError(t, err)
		require.Positive(t, status.Remaining)
		require.Equal(t, distlock.Status{Locked: true, Readers: 2 - i, Remaining: status.Remaining, Votes: status.Votes}, status)
		entries, err := l.List(background, "k")
		require.NoError(t, err)
		require.Len(t, entries, 1)
		require.Equal(t, status.Readers, entries[0].Readers)
		_, err = l.TryAcquire(background, "k")
		require.ErrorIs(t, err, distlock.ErrHeld)
		require.ErrorContains(t, err, "readers have the lock")
		require.False(t, f.nodes[0].setNX(t, "k", "another library", time.Minute))
		_, err = l.Resume(background, h.Info())
		require.ErrorIs(t, err, distlock.ErrLost)
		require.NoError(t, h.Extend(background, 0))
		require.NoError(t, h.Release(background))
		f.requireReader(t, h, false)
	}
	next, err := l.TryAcquire(background, "k")
	require.NoError(t, err)
	require.Greater(t, next.FencingToken(), w.FencingToken())
}

func readersHaveOwnLeases(t *testing.T, f fixture) {
	l := f.locker(t, distlock.Config{})
	brief, long := f.read(t, l, distlock.WithTTL(time.Minute)), f.read(t, l, distlock.WithTTL(time.Hour))
	require.NoError(t, long.Extend(background, time.Second))
	require.Greater(t, f.nodes[0].ttl(t, "k"), 50*time.Minute)
	require.NoError(t, long.Release(background))
	f.requireReader(t, long, false)
	for _, n := range f.nodes {
		require.LessOrEqual(t, n.ttl(t, "k"), time.Minute+time.Second, "the key ends with the lease that is left")
	}
	require.NoError(t, brief.Extend(background, time.Hour))
	status, err := l.Inspect(background, "k")
	require.NoError(t, err)
	require.Greater(t, status.Remaining, 50*time.Minute)
}

func readerWithDeletedKeys(t *testing.T, f fixture) {
	l := f.locker(t, distlock.Config{})
	h := f.read(t, l)
	for _, n := range f.nodes[f.majority():] {
		n.delete(t, "k")
	}
	require.NoError(t, h.Extend(background, 0))
	f.requireReader(t, h, true)

	for _, n := range f.nodes {
		n.delete(t, "k")
	}
	other := f.read(t, l)
	require.ErrorIs(t, h.Extend(background, 0), distlock.ErrLost, "the key of another reader is not its lease")
	require.ErrorIs(t, h.Release(background), distlock.ErrLost)
	require.NoError(t, other.Extend(background, 0))
}

// start calls Acquire for "k" in a goroutine, which sends the handle.
func start(t *testing.T, l *distlock.Locker, opts ...distlock.Option) <-chan *distlock.Handle {
	got := make(chan *distlock.Handle, 1)
	go func() {
		redistest.MarkCaller(l)
		h, err := l.Acquire(background, "k", opts...)
		assert.NoError(t, err)
		got <- h
	}()
	return got
}

// readersAndWritersTakeTurns returns a case with or without notifications. They are two cases, so that
// the Lockers of one are closed before the other begins: a slow minority may still have their requests.
func readersAndWritersTakeTurns(polls bool) func(*testing.T, fixture) {
	return func(t *testing.T, f fixture) {
		cfg := distlock.Config{MaxRetries: distlock.RetryForever, NoWakeups: polls, RetryDelay: 10 * time.Millisecond}
		readers, writers := f.locker(t, cfg), f.locker(t, cfg)
		reading := f.read(t, readers)
		writing := start(t, writers)
		f.requireAnnounced(t, writers, scripts.WritersKey("k"))
		_, err := readers.TryAcquire(background, "k", shared)
		require.ErrorIs(t, err, distlock.ErrHeld)
		require.ErrorContains(t, err, "a waiting writer keeps new readers out")

		nextReader := start(t, readers, shared)
		f.requireAnnounced(t, readers, scripts.ReadersKey("k"))
		require.NoError(t, reading.Release(background))
		w := <-writing
		if polls { // the tombstone of a lease that has moved must not cost the readers their turn
			info, err := w.Detach()
			require.NoError(t, err)
			w, err = writers.Resume(background, info)
			require.NoError(t, err)
		}
		nextWriter := start(t, writers)
		requireWaiters(t, writers, 1)
		require.NoError(t, w.Release(background))
		select {
		case reading = <-nextReader:
		case <-nextWriter:
			t.Fatal("a second writer has overtaken the reader")
		}
		require.NoError(t, reading.Release(background))
		require.NoError(t, (<-nextWriter).Release(background))
	}
}

func aWriterGivesUp(t *testing.T, f fixture) {
	readers, writers := f.locker(t, notifiedOnly), f.locker(t, notifiedOnly)
	f.read(t, readers)
	_, err := writers.TryAcquire(background, "k")
	require.ErrorIs(t, err, distlock.ErrHeld)
	f.read(t, readers) // a writer that does not wait is not in the way

	ctx, cancel := context.WithCancel(background)
	gaveUp := startWaiting(ctx, t, writers)
	f.requireAnnounced(t, writers, scripts.WritersKey("k"))
	reading := start(t, readers, shared)
	f.requireAnnounced(t, readers, scripts.ReadersKey("k"))
	cancel()
	require.Nil(t, <-gaveUp)
	require.NotNil(t, <-reading)
}

func readersNeverOverlapAWriter(t *testing.T, f fixture) {
	const writer = 1000 // what a writer adds to inside; a reader adds 1
	var inside atomic.Int32
	work := func(weight int32) func(context.Context) error {
		return func(ctx context.Context) error {
			defer inside.Add(-weight)
			if n := inside.Add(weight); n > writer {
				return errors.New("a writer overlaps another holder")
			}
			return distlock.FromContext(ctx).Extend(ctx, 0)
		}
	}
	var workers sync.WaitGroup
	for range 2 {
		l := f.locker(t, distlock.Config{MaxRetries: distlock.RetryForever})
		for i := range 4 {
			workers.Go(func() {
				for range 5 {
					if i == 0 {
						assert.NoError(t, l.Do(background, "k", work(writer)))
					} else {
						assert.NoError(t, l.Do(background, "k", work(1), shared))
					}
				}
			})
		}
	}
	workers.Wait()
}

// A waiter's attempt is granted by the nodes that lack the holder's key. Its rollback must not wake the
// other waiters, whose rollbacks would do the same.
func waitersDoNotWakeEachOther(t *testing.T, f fixture) {
	f.read(t, f.locker(t, notifiedOnly))
	for _, n := range f.nodes[f.majority():] {
		n.delete(t, "k")
	}
	var attempts atomic.Int64
	cfg := notifiedOnly
	cfg.Trace = &distlock.Trace{Attempt: func(distlock.Event) { attempts.Add(1) }}
	ctx, cancel := context.WithCancel(background)
	defer cancel()
	began := time.Now()
	var calls []<-chan *distlock.Handle
	for range 3 { // one after the other, so that they hardly split a vote
		l := f.locker(t, cfg)
		calls = append(calls, startWaiting(ctx, t, l))
		requireWaiters(t, l, 1)
	}
	time.AfterFunc(400*time.Millisecond, cancel)
	for _, got := range calls {
		require.Nil(t, <-got)
	}
	// A loop makes an attempt every few milliseconds. The bound leaves room for split votes after each poll.
	polls := 1 + int64(time.Since(began)/(500*time.Millisecond))
	require.LessOrEqual(t, attempts.Load(), 3*15*polls)
}
