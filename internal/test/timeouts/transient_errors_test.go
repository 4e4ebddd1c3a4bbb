package timeouts_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

// passing are temporary errors, as several versions word them.
var passing = []string{
	"LOADING Redis is loading the dataset in memory",
	"TRYAGAIN Multiple keys request during rehashing of slot",
	"CLUSTERDOWN The cluster is down",
	"CLUSTERDOWN Hash slot not served",
	"MASTERDOWN Link with MASTER is down and replica-serve-stale-data is set to 'no'.",
	"READONLY You can't write against a read only replica.",
	"READONLY You can't write against a read only slave.",
	"READONLY You can't write against a read only replica. script: 6b1bf486, on @user_script:12.",
	"MISCONF Redis is configured to save RDB snapshots, but it's currently unable to persist to disk. Commands that may modify the data set are disabled.",
	"MISCONF Errors writing to the AOF file: No space left on device",
	"OOM command not allowed when used memory > 'maxmemory'.",
	"OOM command not allowed when used memory > 'maxmemory'. script: 6b1bf486, on @user_script:12.",
	"BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE.",
	"NOREPLICAS Not enough good replicas to write.",
	"ERR max number of clients reached",
	"ERR Error running script (call to f_6b1b): @user_script:12: @user_script: 12: -READONLY You can't write against a read only replica.",
	"ERR Error running script (call to f_6b1b): @user_script:12: @user_script: 12: -OOM command not allowed when used memory > 'maxmemory'.",
}

// A waiting call and a renewal retry until the error has passed.
func TestErrorsThatPassAreRetried(t *testing.T) {
	for _, message := range passing {
		redistest.RunVirtual(t, message, func(t *testing.T) {
			var failures atomic.Int64 // requests that are still to fail
			addr := redistest.NewFilter(t, redistest.Start(t).Addr(), func(request []string, forward func([]string) string) string {
				if redistest.IsScript(request) && failures.Add(-1) >= 0 {
					return "-" + message + "\r\n"
				}
				return forward(request)
			})
			// go-redis retries some of the errors itself, which is not the subject.
			client := redistest.Connect(t, &redis.Options{Addr: addr, MaxRetries: -1})
			l := newLocker(t, distlock.Config{TTL: 6 * time.Second, NodeTimeout: 2 * time.Second}, client)

			failures.Store(3)
			h, err := l.WaitForLock(background, "job", testTimeout, distlock.WithAutoExtend())
			require.NoError(t, err, "acquire")
			until := h.ValidUntil()
			failures.Store(1)
			require.Eventually(t, func() bool { return h.ValidUntil().After(until) }, testTimeout, 10*time.Millisecond, "renewal")
			require.NoError(t, h.Release(background))
		})
	}
}
