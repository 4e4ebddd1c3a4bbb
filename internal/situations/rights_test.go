package situations_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/redistest"
	"github.com/lilith/distlock/internal/scripts"
)

var aclLine = regexp.MustCompile(`ACL SETUSER [^)]*`)

// An administrator pastes the line from the error. Then locks work, and waiters are notified.
func TestTheRightsInAnErrorAreSufficient(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	for i, key := range []string{"job", "myapp:job", "{user:7}:mail", "it's", "a[b]*", "odd}key", "with space"} {
		t.Run(key, func(t *testing.T) {
			t.Parallel()
			user := fmt.Sprint("user", i)
			server.Do("ACL", "SETUSER", user, "on", ">secret")
			client := redis.NewClient(&redis.Options{Addr: server.Addr(), Username: user, Password: "secret"})
			t.Cleanup(func() { _ = client.Close() })
			cfg := distlock.Config{NodeTimeout: 5 * time.Second, RetryDelay: never, MaxRetryDelay: never, RestartGuard: 30 * time.Second}
			_, err := newLocker(t, cfg, client).TryAcquire(background, key)
			require.ErrorIs(t, err, distlock.ErrRejected)
			var command []any
			for word := range strings.FieldsSeq(aclLine.FindString(err.Error())) {
				command = append(command, strings.Trim(word, "'"))
			}
			server.Do(command...)

			cfg.RestartGuard = 0 // the server has just started
			owner, waiter := newLocker(t, cfg, client), newLocker(t, cfg, client)
			h, err := owner.Acquire(background, key)
			require.NoError(t, err)
			require.NoError(t, h.Extend(background, time.Hour))
			got := make(chan error, 1)
			go func() { got <- lockOnce(waiter, key) }() // it does not poll
			server.Await(func() bool { return server.Do("EXISTS", scripts.QueueKey(key)) == int64(1) })
			require.NoError(t, h.Release(background))
			require.NoError(t, <-got)
		})
	}
}
