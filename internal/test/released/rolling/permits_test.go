//go:build integration

package rolling_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestBothVersionsShareThePermits(t *testing.T) {
	t.Parallel()
	onEach(t, lastRelease, func(t *testing.T, s *servers, first, second string) {
		key := "pool:" + first + second
		zero, one, waiter := s.start(t, second, often), s.start(t, first, often), s.start(t, second, never)
		zero.acquire(key, 2*never, 0, "permits=2")
		zero.requireAnswer("ok 0", "permit", key)
		s.awaitKey(key)
		held := one.acquire(key, 2*never, 0, "permits=2")
		one.requireAnswer("ok 1", "permit", key)
		s.awaitKey("{" + key + "}:distlock:permit:1")
		waiter.requireAnswer("held", "acquire", key, time.Minute, 0, "permits=2")

		waiter.send("acquire", key, time.Minute, testTimeout, "permits=2")
		s.awaitWaiter(key)
		one.requireAnswer("ok", "release", key)
		require.Greater(t, waiter.requireLease(waiter.receive()).fence, held.fence)
		waiter.requireAnswer("ok 1", "permit", key)
		one.requireAnswer("held", "acquire", key, time.Minute, 0, "permits=2")
	})
}

func TestThePlainLockOfTheOtherVersionIsPermitZero(t *testing.T) {
	t.Parallel()
	onEach(t, lastRelease, func(t *testing.T, s *servers, first, second string) {
		key := "zero:" + first + second
		plain, permits := s.start(t, first, often), s.start(t, second, often)
		held := plain.acquire(key, time.Minute, 0)
		s.awaitKey(key)
		permits.acquire(key, time.Minute, 0, "permits=2")
		permits.requireAnswer("ok 1", "permit", key)
		s.awaitKey("{" + key + "}:distlock:permit:1")

		plain.requireAnswer("ok", "release", key)
		last := s.start(t, second, often)
		require.Greater(t, last.acquire(key, time.Minute, testTimeout, "permits=2").fence, held.fence)
		last.requireAnswer("ok 0", "permit", key)
		plain.requireAnswer("held", "acquire", key, time.Minute, 0)
	})
}
