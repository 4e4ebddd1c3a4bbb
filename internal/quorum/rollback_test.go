package quorum_test

import (
	"context"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/test/redistest"
)

// refuseWithOneLate makes an attempt that two of three nodes refuse. The third has granted it when the function
// returns, and says so only after answer is called.
func refuseWithOneLate(t *testing.T, r *fixture) (l *distlock.Locker, answer func()) {
	t.Helper()
	granted, noteGrant := context.WithCancel(t.Context())
	mayAnswer, answer := context.WithCancel(t.Context())
	defer noteGrant()
	var clients []redis.UniversalClient
	for i, s := range r.servers {
		s.Do("SCRIPT", "LOAD", scripts.Acquire.Source())
		if i < 2 {
			s.Do("SET", "k", "another", "PX", time.Hour.Milliseconds())
		}
		addr := redistest.NewFilter(t, s.Addr(), func(request []string, forward func([]string) string) string {
			reply := forward(request)
			switch {
			case request[0] != "evalsha" || request[1] != scripts.Acquire.SHA():
			case i < 2:
				<-granted.Done() // or the rollback could overtake the third request
			default:
				if granted.Err() == nil { // not for a copy
					assert.Regexp(t, `(^|\n):\d+\r\n$`, reply, "no grant")
				}
				noteGrant()
				<-mayAnswer.Done()
			}
			return reply
		})
		clients = append(clients, redistest.NewClient(t, addr))
	}
	l = newLocker(r.t, clients, longTimeout)
	_, err := l.TryAcquire(background, "k")
	require.ErrorIs(t, err, distlock.ErrHeld)
	return l, answer
}

func TestALateGrantIsRolledBackBeforeCloseReturns(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		r := newFixture(t, 3)
		l, answer := refuseWithOneLate(t, r)
		answer()
		require.NoError(t, l.Close())
		require.Empty(t, r.value(2))
	})
}
