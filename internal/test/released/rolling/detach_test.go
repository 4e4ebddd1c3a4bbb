//go:build integration

package rolling_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestALeaseMovesFromOneVersionToTheOtherAndBack(t *testing.T) {
	t.Parallel()
	onEach(t, lastRelease, func(t *testing.T, s *servers, first, second string) {
		key := "moved:" + first + second
		from, to := s.start(t, first, often), s.start(t, second, often)
		held := from.acquire(key, time.Minute, 0)
		s.awaitKey(key)
		var info string
		for range 2 {
			answer := from.ask("detach", key)
			require.Regexp(t, "^ok {", answer)
			info = strings.TrimPrefix(answer, "ok ")
			from.requireAnswer("ok", "release", key) // it leaves the key after Detach
			to.requireAnswer("held", "acquire", key, time.Minute, 0)
			require.Equal(t, held, to.requireLease(to.ask("resume", key, info)))
			to.requireAnswer("ok", "extend", key)
			require.Equal(t, held, from.requireLease(from.ask("inspect", key)))
			from, to = to, from
		}
		from.requireAnswer("ok", "release", key)
		require.Greater(t, from.acquire(key, time.Minute, testTimeout).fence, held.fence)
		to.requireAnswer("lost", "resume", key, info)
	})
}
