//go:build integration && long

package rolling_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestALeaseMovesFromOneVersionToTheOtherAndBack(t *testing.T) {
	t.Parallel()
	onEach(t, func(t *testing.T, s *servers, first, second string) {
		key := "moved:" + first + second
		from, to := s.start(t, first, often), s.start(t, second, often)
		held := from.Acquire(key, time.Minute, 0)
		s.awaitKey(key)
		var info string
		for range 2 {
			answer := from.Ask("detach", key)
			require.Regexp(t, "^ok {", answer)
			info = strings.TrimPrefix(answer, "ok ")
			from.RequireAnswer("ok", "release", key) // it leaves the key after Detach
			to.RequireAnswer("held", "acquire", key, time.Minute, 0)
			require.Equal(t, held, to.RequireLease(to.Ask("resume", key, info)))
			to.RequireAnswer("ok", "extend", key)
			require.Equal(t, held, from.RequireLease(from.Ask("inspect", key)))
			from, to = to, from
		}
		from.RequireAnswer("ok", "release", key)
		require.Greater(t, from.Acquire(key, time.Minute, testTimeout).Fence, held.Fence)
		to.RequireAnswer("lost", "resume", key, info)
	})
}
