package released_test

import (
	"context"
	"encoding/csv"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
)

// lastFormat is the number of the newest stored format. design/format.md says what each one adds.
const lastFormat = 5

func formatFile(format int) string { return fmt.Sprintf("testdata/formats/%d.csv", format) }

// A recording is what a process of one format has left in one deployment.
type recording struct {
	format int
	keys   []storedKey
	notes  map[string]string // what the keys do not tell, such as the leases that the process has reported
	loaded time.Time         // when load began
}

// A storedKey is one key on one node.
type storedKey struct {
	node  int
	kind  string // "string" or "zset"
	name  string
	ttl   int64  // in ms, or -1 if the key never expires
	value string // of a sorted set: each score and its member, with spaces between
}

// note is the type of a row that has a note instead of a key.
const note = "note"

func readRecording(t *testing.T, format int, kind string) *recording {
	file, err := os.Open(formatFile(format))
	require.NoError(t, err)
	defer file.Close()
	reader := csv.NewReader(file)
	reader.Comment = '#'
	rows, err := reader.ReadAll()
	require.NoError(t, err)
	r := &recording{format: format, notes: make(map[string]string)}
	for _, row := range rows {
		switch {
		case row[0] != kind:
		case row[2] == note:
			r.notes[row[3]] = row[5]
		default:
			r.keys = append(r.keys, storedKey{int(number(t, row[1])), row[2], row[3], number(t, row[4]), row[5]})
		}
	}
	require.NotEmpty(t, r.keys)
	return r
}

func number(t *testing.T, text string) int64 {
	t.Helper()
	n, err := strconv.ParseInt(text, 10, 64)
	require.NoError(t, err)
	return n
}

// load replaces the keys of d by the recorded ones, each with the time that it had left.
func (r *recording) load(t *testing.T, d *deployment) {
	d.do(t, "FLUSHALL")
	r.loaded = time.Now()
	for _, k := range r.keys {
		write := []any{"SET", k.name, k.value}
		if k.kind == "zset" {
			write = []any{"ZADD", k.name}
			for word := range strings.FieldsSeq(k.value) {
				write = append(write, word)
			}
		}
		require.NoError(t, d.nodes[k.node].Do(t.Context(), write...).Err())
		if k.ttl >= 0 {
			require.NoError(t, d.nodes[k.node].Do(t.Context(), "PEXPIRE", k.name, k.ttl).Err())
		}
	}
}

// lease returns the lease that the process has reported for key.
func (r *recording) lease(t *testing.T, key string) distlock.Info {
	t.Helper()
	fence, token, _ := strings.Cut(r.notes["lease of "+key], " ")
	return distlock.Info{Key: key, Token: token, FencingToken: number(t, fence)}
}

// requireKey requires that the recording has a key which no call reveals.
func (r *recording) requireKey(t *testing.T, name string) {
	t.Helper()
	require.True(t, slices.ContainsFunc(r.keys, func(k storedKey) bool { return k.name == name }), "%s is not recorded", name)
}

// eachFormat runs a subtest for each format from first on, with its keys in d and with a new Locker.
func eachFormat(t *testing.T, first int, d *deployment, test func(*testing.T, *deployment, *recording, *distlock.Locker)) {
	for format := first; format <= lastFormat; format++ {
		t.Run(fmt.Sprint("format ", format), func(t *testing.T) {
			r := readRecording(t, format, d.kind)
			r.load(t, d)
			test(t, d, r, d.locker(t, patient))
		})
	}
}

// onMiniredis runs eachFormat on one embedded server and on a quorum of them. Their keys do not expire.
func onMiniredis(t *testing.T, first int, test func(*testing.T, *deployment, *recording, *distlock.Locker)) {
	for kind, size := range map[string]int{oneNode: 1, quorum: 3} {
		t.Run(kind, func(t *testing.T) {
			var addrs []string
			for range size {
				addrs = append(addrs, miniredis.RunT(t).Addr())
			}
			eachFormat(t, first, newDeployment(t, kind, addrs...), test)
		})
	}
}

func TestTheKeysOfEachFormatAreReadFromMiniredis(t *testing.T) {
	t.Parallel()
	onMiniredis(t, 1, checkKeys)
}

// The records of waiting writers and readers last two seconds, so only a server whose keys do not expire keeps them for a test.
func TestStoredWritersAndReadersKeepTheirTurn(t *testing.T) {
	t.Parallel()
	onMiniredis(t, 3, func(t *testing.T, d *deployment, r *recording, l *distlock.Locker) {
		_, err := l.TryAcquire(t.Context(), "turn-of-writer", distlock.WithShared())
		require.ErrorIs(t, err, distlock.ErrHeld, "a new reader has passed the waiting writer")

		writer, err := l.Resume(t.Context(), r.lease(t, "turn-of-reader"))
		require.NoError(t, err)
		require.NoError(t, writer.Release(t.Context()))
		d.await(t, 0, "EXISTS", "{turn-of-reader}:distlock:readers")
		_, err = l.TryAcquire(t.Context(), "turn-of-reader")
		require.ErrorIs(t, err, distlock.ErrHeld, "a new writer has passed the waiting reader")
	})
}

// checkKeys checks what l reads of a recording, and what it does with it.
func checkKeys(t *testing.T, d *deployment, r *recording, l *distlock.Locker) {
	// Each format has the keys of the earlier ones too. Formats 4 and 5 add only markers, which need replicas.
	additions := []struct {
		held  []string
		check func(*testing.T, *deployment, *recording, *distlock.Locker)
	}{
		{[]string{"lock"}, checkLocks},
		{[]string{"lock-hourly"}, checkSuccesses},
		{[]string{"lock-pool", "lock-read"}, checkPermitsAndReaders},
	}
	additions = additions[:min(r.format, len(additions))]

	var held, listed []string
	for _, a := range additions {
		held = append(held, a.held...)
	}
	entries, err := l.List(t.Context(), "lock")
	require.NoError(t, err)
	for _, e := range entries {
		listed = append(listed, e.Key)
	}
	require.ElementsMatch(t, held, listed)
	for _, a := range additions {
		a.check(t, d, r, l)
	}
}

// checkLocks checks a held lock with a dead waiter in its queue, and a free one with a counter and a tombstone.
func checkLocks(t *testing.T, d *deployment, r *recording, l *distlock.Locker) {
	held, freed := r.lease(t, "lock"), r.lease(t, "lock-freed")
	r.requireKey(t, "{lock}:queue")
	r.requireKey(t, "{lock-freed}:dead:"+freed.Token)
	require.Greater(t, freed.FencingToken, time.Now().AddDate(1, 0, 0).UnixMicro(), "the clock alone would continue this counter")

	status := inspect(t, l, "lock")
	require.Equal(t, held, distlock.Info{Key: "lock", Token: status.Token, FencingToken: status.FencingToken})
	_, err := l.TryAcquire(t.Context(), "lock")
	require.ErrorIs(t, err, distlock.ErrHeld)
	resumed, err := l.Resume(t.Context(), held)
	require.NoError(t, err)
	require.NoError(t, resumed.Release(t.Context()))
	d.await(t, 0, "EXISTS", "lock")

	for _, last := range []distlock.Info{held, freed} {
		next, err := l.WaitForLock(t.Context(), last.Key, testTimeout)
		require.NoError(t, err)
		require.Greater(t, next.FencingToken(), last.FencingToken)
	}
}

// checkSuccesses checks a success whose period goes on, and one of which only the record tells.
func checkSuccesses(t *testing.T, _ *deployment, r *recording, l *distlock.Locker) {
	status := inspect(t, l, "lock-hourly")
	require.True(t, status.Completed)
	require.Equal(t, "worker", status.Owner)
	ran, err := l.Once(t.Context(), "lock-hourly", time.Hour, func(context.Context) error { return nil })
	require.NoError(t, err)
	require.False(t, ran)

	age := inspect(t, l, "lock-brief").SinceSuccess
	oldest := time.Duration(number(t, r.notes["ms since lock-brief began"])) * time.Millisecond
	require.Positive(t, age)
	require.LessOrEqual(t, age, oldest+time.Since(r.loaded))
}

// checkPermitsAndReaders checks both permits of a semaphore, and a reader.
func checkPermitsAndReaders(t *testing.T, d *deployment, _ *recording, l *distlock.Locker) {
	_, err := l.TryAcquire(t.Context(), "lock-pool", distlock.WithPermits(2))
	require.ErrorIs(t, err, distlock.ErrHeld)
	third, err := l.TryAcquire(t.Context(), "lock-pool", distlock.WithPermits(3))
	require.NoError(t, err)
	require.Equal(t, 2, third.Permit())

	_, err = l.TryAcquire(t.Context(), "lock-read")
	require.ErrorIs(t, err, distlock.ErrHeld)
	_, err = l.WaitForLock(t.Context(), "lock-read", testTimeout, distlock.WithShared())
	require.NoError(t, err)
	d.await(t, 2, "ZCARD", "lock-read")
	require.Equal(t, 2, inspect(t, l, "lock-read").Readers)
}

func inspect(t *testing.T, l *distlock.Locker, key string) distlock.Status {
	t.Helper()
	status, err := l.Inspect(t.Context(), key)
	require.NoError(t, err)
	return status
}
