package locker_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/single"
)

// The jobs a and {a} share the record of the last success.
func TestAWaiterOfOnceSkipsOnlyAfterASuccessOfItsOwnJob(t *testing.T) {
	succeed := func(context.Context) error { return nil }
	for _, names := range [][2]string{{"sales", "{sales}"}, {"{sales}", "sales"}} {
		for _, result := range []error{nil, errors.New("the job has failed")} {
			server := miniredis.RunT(t)
			newLocker := func(trace *distlock.Trace) *distlock.Locker {
				client := redis.NewClient(&redis.Options{Addr: server.Addr()})
				l, err := single.New(client, distlock.Config{NodeTimeout: 10 * time.Second, Trace: trace})
				require.NoError(t, err)
				t.Cleanup(func() { _, _ = l.Close(), client.Close() })
				return l
			}
			waits, ran := make(chan struct{}), make(chan bool, 1)
			noteWait := sync.OnceFunc(func() { close(waits) })
			first, waiter := newLocker(&distlock.Trace{}), newLocker(&distlock.Trace{Waiting: func(distlock.Event) { noteWait() }})
			// The run outlasts its period, so a success leaves no completion record.
			_, err := first.Once(t.Context(), names[0], time.Millisecond, func(context.Context) error {
				go func() {
					hasRun, err := waiter.Once(t.Context(), names[0], time.Hour, succeed)
					if err != nil {
						t.Error(err)
					}
					ran <- hasRun
				}()
				<-waits
				time.Sleep(2 * time.Millisecond)
				_, err := first.Once(t.Context(), names[1], time.Hour, succeed)
				require.NoError(t, err)
				return result
			})
			require.ErrorIs(t, err, result)
			require.Equal(t, result != nil, <-ran, "%v after the result %v", names, result)
		}
	}
}
