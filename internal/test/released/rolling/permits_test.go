//go:build integration && long

package rolling_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestBothVersionsShareThePermits(t *testing.T) {
	t.Parallel()
	onEach(t, func(t *testing.T, s *servers, first, second string) {
		key := "pool:" + first + second
		zero, one, waiter := s.start(t, second, often), s.start(t, first, often), s.start(t, second, never)
		zero.Acquire(key, 2*never, 0, "permits=2")
		zero.RequireAnswer("ok 0", "permit", key)
		s.awaitKey(key)
		held := one.Acquire(key, 2*never, 0, "permits=2")
		one.RequireAnswer("ok 1", "permit", key)
		s.awaitKey("{" + key + "}:distlock:permit:1")
		waiter.RequireAnswer("held", "acquire", key, time.Minute, 0, "permits=2")

		waiter.Send("acquire", key, time.Minute, testTimeout, "permits=2")
		s.awaitWaiter(key)
		one.RequireAnswer("ok", "release", key)
		require.Greater(t, waiter.RequireLease(waiter.Receive()).Fence, held.Fence)
		waiter.RequireAnswer("ok 1", "permit", key)
		one.RequireAnswer("held", "acquire", key, time.Minute, 0, "permits=2")
	})
}

func TestThePlainLockOfTheOtherVersionIsPermitZero(t *testing.T) {
	t.Parallel()
	onEach(t, func(t *testing.T, s *servers, first, second string) {
		key := "zero:" + first + second
		plain, permits := s.start(t, first, often), s.start(t, second, often)
		held := plain.Acquire(key, time.Minute, 0)
		s.awaitKey(key)
		permits.Acquire(key, time.Minute, 0, "permits=2")
		permits.RequireAnswer("ok 1", "permit", key)
		s.awaitKey("{" + key + "}:distlock:permit:1")

		plain.RequireAnswer("ok", "release", key)
		last := s.start(t, second, often)
		require.Greater(t, last.Acquire(key, time.Minute, testTimeout, "permits=2").Fence, held.Fence)
		last.RequireAnswer("ok 0", "permit", key)
		plain.RequireAnswer("held", "acquire", key, time.Minute, 0)
	})
}
