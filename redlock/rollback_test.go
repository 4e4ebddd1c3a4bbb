package redlock_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/scripts"
)

// refuseWithOneLate makes an attempt that two of three nodes refuse, while the answer of the third is held.
func refuseWithOneLate(t *testing.T, r *fixture, l *distlock.Locker) {
	t.Helper()
	r.warmUp(l)
	for _, s := range r.servers[:2] {
		s.Do("SET", "k", "another", "PX", time.Hour.Milliseconds())
	}
	r.proxies[2].HoldReplies()
	_, err := l.TryAcquire(background, "k")
	require.ErrorIs(t, err, distlock.ErrHeld)
}

func TestAGrantWhoseAnswerNeverComesIsRolledBack(t *testing.T) {
	r := newFixture(t, 3)
	refuseWithOneLate(t, r, r.locker(longTimeout))
	r.servers[2].Await(func() bool { return len(r.servers[2].Do("KEYS", "{k}:dead:*").([]any)) == 1 })
	require.Empty(t, r.value(2))
	r.proxies[2].Heal()
}

func TestALateGrantIsRolledBackBeforeCloseReturns(t *testing.T) {
	r := newFixture(t, 3)
	l := r.locker(longTimeout)
	refuseWithOneLate(t, r, l)
	r.proxies[2].Heal()
	require.NoError(t, l.Close())
	require.Empty(t, r.value(2))
}

func TestARollbackBesideAnotherOwnerNotifiesNobody(t *testing.T) {
	r := newFixture(t, 3)
	const waiter = "c" + scripts.ChannelPrefix + "waiter"
	r.servers[2].Do("ZADD", scripts.QueueKey("k"), 1, waiter)
	r.servers[2].Do("EXPIRE", scripts.QueueKey("k"), 600)
	l := r.locker(longTimeout)
	refuseWithOneLate(t, r, l)
	r.proxies[2].Heal()
	require.NoError(t, l.Close())
	require.Equal(t, []any{waiter}, r.servers[2].Do("ZRANGE", scripts.QueueKey("k"), 0, -1))
}
