//go:build integration && long

package rolling_test

import (
	"slices"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/internal/test/released/worker"
	"github.com/lilith/distlock/redlock"
	"github.com/lilith/distlock/single"
)

// locker returns a Locker of the current version in this process.
func (s *servers) locker(t *testing.T) (l *distlock.Locker) {
	cfg := distlock.Config{TTL: time.Hour, NodeTimeout: 10 * time.Second}
	var err error
	switch {
	case s.cluster:
		client := redis.NewClusterClient(&redis.ClusterOptions{Addrs: s.addrs()})
		t.Cleanup(func() { _ = client.Close() })
		l, err = single.New(client, cfg)
	case len(s.nodes) == 1:
		l, err = single.New(redistest.NewClient(t, s.nodes[0].Addr()), cfg)
	default:
		var clients []redis.UniversalClient
		for _, addr := range s.addrs() {
			clients = append(clients, redistest.NewClient(t, addr))
		}
		l, err = redlock.New(clients, cfg)
	}
	require.NoError(t, err)
	t.Cleanup(func() { redistest.Close(t, l) })
	return l
}

func mustRead(t *testing.T, l *distlock.Locker, key string) *distlock.Handle {
	t.Helper()
	h, err := l.WaitForLock(t.Context(), key, testTimeout, distlock.WithShared())
	require.NoError(t, err)
	return h
}

func TestTheLastReleaseIsAWriterToReaders(t *testing.T) {
	t.Parallel()
	onEach(t, func(t *testing.T, s *servers, first, second string) {
		if first != current {
			return // the readers are in this process
		}
		ctx, key, l, writer := t.Context(), "read:"+second, s.locker(t), s.start(t, second, often)
		readers := []*distlock.Handle{mustRead(t, l, key), mustRead(t, l, key)}
		s.await(func(n *redistest.Server) bool { return n.Do("ZCARD", key) == int64(len(readers)) })
		for _, reader := range readers {
			writer.RequireAnswer("held", "acquire", key, time.Minute, 0)
			require.NoError(t, reader.Extend(ctx, 0), "the writer has left the reader's lease alone")
			require.NoError(t, reader.Release(ctx))
		}
		s.await(func(n *redistest.Server) bool { return n.Do("EXISTS", key) == int64(0) })
		writer.Acquire(key, time.Hour, testTimeout)
		_, err := l.TryAcquire(ctx, key, distlock.WithShared())
		require.ErrorIs(t, err, distlock.ErrHeld)
		writer.RequireAnswer("ok", "release", key)
		mustRead(t, l, key)
	})
}

func TestReadersOfBothVersionsShareALock(t *testing.T) {
	t.Parallel()
	onEach(t, func(t *testing.T, s *servers, first, second string) {
		key := "shared:" + first + second
		workers := []*worker.Process{s.start(t, first, often), s.start(t, second, often)}
		writer := s.start(t, second, often)
		for _, reader := range workers {
			reader.Acquire(key, time.Minute, 0, "shared")
		}
		s.await(func(n *redistest.Server) bool { return n.Do("ZCARD", key) == int64(len(workers)) })
		for _, reader := range slices.Backward(workers) { // the reader of the other version stays longer
			writer.RequireAnswer("held", "acquire", key, time.Minute, 0)
			reader.RequireAnswer("ok", "extend", key)
			reader.RequireAnswer("ok", "release", key)
		}
		writer.Acquire(key, time.Minute, testTimeout)
		workers[0].RequireAnswer("held", "acquire", key, time.Minute, 0, "shared")
	})
}

func TestAWaitingWriterOfOneVersionKeepsTheOthersNewReadersOut(t *testing.T) {
	t.Parallel()
	onEach(t, func(t *testing.T, s *servers, first, second string) {
		key := "turns:" + first + second
		reader, newReader, writer := s.start(t, first, often), s.start(t, first, often), s.start(t, second, often)
		reader.Acquire(key, time.Hour, 0, "shared")
		s.awaitKey(key)
		writer.Send("acquire", key, time.Minute, testTimeout)
		s.awaitKey("{" + key + "}:distlock:writers")
		// The writer's record expires if its process stalls, so a new reader may get in now and then.
		for began := time.Now(); newReader.Ask("acquire", key, time.Minute, 0, "shared") != "held"; {
			require.Less(t, time.Since(began), testTimeout, "new readers are not kept out")
			newReader.RequireAnswer("ok", "release", key)
		}
		reader.RequireAnswer("ok", "release", key)
		writer.RequireLease(writer.Receive())

		newReader.Send("acquire", key, time.Minute, testTimeout, "shared")
		s.awaitKey("{" + key + "}:distlock:readers")
		writer.RequireAnswer("ok", "release", key)
		newReader.RequireLease(newReader.Receive())
		writer.RequireAnswer("held", "acquire", key, time.Minute, 0)
	})
}
