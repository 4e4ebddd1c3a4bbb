package chaos_test

import (
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/redlock"
)

// logOf returns what Verify logs for a test that passes.
func logOf(t *testing.T, r *chaos.Recorder) string {
	log := &loggingTest{TB: t}
	chaos.Verify(log, r)
	return log.text
}

func TestVerifyWarnsIfNoTwoWorkersWantedTheSameKey(t *testing.T) {
	const warning = "no two workers wanted the same key, so mutual exclusion was not tested: the program locked "
	for name, c := range map[string]struct {
		program func(s *stage)
		keys    string // "": no warning
	}{
		"a single worker": {func(s *stage) { s.do("a", ms); s.do("a", ms) }, `"k"`},
		"a key for each host": {func(s *stage) {
			for host := range strings.SplitSeq("abcdefg", "") {
				_, _ = s.locker(host).TryAcquire(s.t.Context(), "k:"+host)
			}
		}, `"k:a", "k:b", "k:c", "k:d", "k:e" and 2 more`},
		"a worker that its own key refuses": {func(s *stage) {
			require.NoError(s.t, s.try("a").Complete(s.t.Context(), time.Hour))
			time.Sleep(ms)
			require.Nil(s.t, s.try("a"))
		}, `"k"`},
		"two clients in turn":         {program: func(s *stage) { s.do("a", ms); s.do("b", ms) }},
		"workers that share a Locker": {program: func(s *stage) { s.try("process"); s.work("a", ms); s.work("b", ms) }},
		"goroutines of one client": {program: func(s *stage) {
			l := s.locker("a")
			var all sync.WaitGroup
			for range 2 {
				all.Go(func() {
					if h, err := l.Acquire(s.t.Context(), "k"); err == nil {
						s.work("a", ms)
						_ = h.Release(s.t.Context())
					}
				})
			}
			all.Wait()
		}},
	} {
		t.Run(name, func(t *testing.T) {
			onStage(t, func(t *testing.T, s *stage) {
				c.program(s)
				_, keys, _ := strings.Cut(logOf(t, s.Recorder), warning)
				keys, _, _ = strings.Cut(keys, "\n")
				require.Equal(t, c.keys, keys)
			})
		})
	}
}

func TestEqualKeysUnderDifferentPrefixesAreDifferentLocks(t *testing.T) {
	const mismatch = `"a" has the KeyPrefix "a:" and "b" has "b:", so they take different locks`
	onStage(t, func(t *testing.T, s *stage) {
		for _, client := range []string{"a", "b"} {
			s.cfg.KeyPrefix = client + ":"
			require.NotNil(t, s.try(client))
		}
		time.Sleep(ms)
		require.Empty(t, chaos.Check(s.History(), history.Limits{}).Violations)
		require.Contains(t, logOf(t, s.Recorder), mismatch)

		defer s.Section("a", "k")()
		s.work("b", ms)
		failure := failureOf(t, chaos.Verify, s.Recorder)
		require.Contains(t, failure, `sections of "k" overlap`)
		require.Contains(t, failure, mismatch)
		require.NotContains(t, failure, "guarantee")
	})
}

func TestVerifyFindsAViolationUnderOnePrefix(t *testing.T) {
	onStage(t, func(t *testing.T, s *stage) {
		s.cfg.KeyPrefix = "app:"
		s.try("a")
		s.server.Delete("app:k")
		s.try("b")
		require.Contains(t, failureOf(t, chaos.Verify, s.Recorder), "no two holders at one time")
	})
}

func TestVerifyNamesDifferentNodes(t *testing.T) {
	recorder := chaos.NewRecorder()
	for _, client := range []string{"a", "b"} {
		cfg := distlock.Config{TTL: time.Hour, NodeTimeout: time.Minute, Trace: recorder.Trace(client)}
		locker, err := redlock.New(chaos.Embedded(t, 3).Dial(), cfg)
		require.NoError(t, err)
		t.Cleanup(func() { _ = locker.Close() })
		_, err = locker.TryAcquire(t.Context(), "k")
		require.NoError(t, err)
		t.Cleanup(recorder.Section(client, "k"))
	}
	failure := failureOf(t, chaos.Verify, recorder)
	require.Regexp(t, `(?s)sections of "k" overlap.*"a" asked 127.* and "b" asked 127.*the same nodes`, failure)
	require.Contains(t, failure, `leases of "k" conflict`)
	require.NotContains(t, failure, "guarantee")
}
