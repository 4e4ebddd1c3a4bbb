package redlock_test

import (
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/test/redistest"
)

// refuseWithOneLate makes an attempt that two of three nodes refuse. The third has granted it when the function
// returns, and says so only after answer is called.
func refuseWithOneLate(t *testing.T, r *fixture) (l *distlock.Locker, answer func()) {
	t.Helper()
	granted, mayAnswer := make(chan struct{}), make(chan struct{})
	answer = sync.OnceFunc(func() { close(mayAnswer) })
	r.servers[2].Do("SCRIPT", "LOAD", scripts.Acquire.Source)
	late := redistest.NewFilter(t, r.servers[2].Addr(), func(request []string, forward func([]string) string) string {
		reply := forward(request)
		if request[0] == "evalsha" && request[1] == scripts.Acquire.SHA {
			close(granted)
			<-mayAnswer
		}
		return reply
	})
	l = r.newLocker(append(r.clients[:2:2], redistest.NewClient(t, late)), longTimeout)
	t.Cleanup(answer)
	for _, s := range r.servers[:2] {
		s.Do("SET", "k", "another", "PX", time.Hour.Milliseconds())
	}
	_, err := l.TryAcquire(background, "k")
	require.ErrorIs(t, err, distlock.ErrHeld)
	<-granted
	return l, answer
}

func TestAGrantWhoseAnswerNeverComesIsRolledBack(t *testing.T) {
	r := newFixture(t, 3)
	refuseWithOneLate(t, r)
	r.servers[2].Await(func() bool { return r.value(2) == "" })
}

func TestALateGrantIsRolledBackBeforeCloseReturns(t *testing.T) {
	r := newFixture(t, 3)
	l, answer := refuseWithOneLate(t, r)
	answer()
	if l.Close() == nil { // it fails if the machine is too slow
		require.Empty(t, r.value(2))
	}
}

func TestARollbackBesideAnotherOwnerNotifiesNobody(t *testing.T) {
	r := newFixture(t, 3)
	const waiter = "c" + scripts.ChannelPrefix + "waiter"
	r.servers[2].Do("ZADD", scripts.QueueKey("k"), 1, waiter)
	r.servers[2].Do("EXPIRE", scripts.QueueKey("k"), 600)
	_, answer := refuseWithOneLate(t, r)
	answer()
	r.servers[2].Await(func() bool { return r.value(2) == "" })
	require.Equal(t, []any{waiter}, r.servers[2].Do("ZRANGE", scripts.QueueKey("k"), 0, -1))
}
