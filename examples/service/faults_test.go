//go:build integration

package main

import (
	"context"
	"log/slog"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/single"
)

// Three copies of the service ship orders while the Redis of their locks fails. The orders are on a real
// server, which must refuse the writes that the test holds back.
func TestTheDatabaseRefusesTheWritesOfAPausedCopy(t *testing.T) {
	t.Parallel()
	db := chaos.Processes(t, 1).Dial()[0].(*redis.Client)
	locks, recorder := chaos.Embedded(t, 1), chaos.NewRecorder()
	chaos.StartNemesis(t, locks, recorder, chaos.NemesisOptions{})
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	var copies sync.WaitGroup
	var current atomic.Uint64 // All ask for one order until it is shipped.
	for _, name := range []string{"web-1", "web-2", "web-3"} {
		locker, err := single.New(locks.Dial()[0], distlock.Config{TTL: time.Second, Trace: recorder.Trace(name)})
		require.NoError(t, err)
		defer locker.Close()
		orders := newStore(db)
		orders.write = func(ctx context.Context, order uint64, f func(context.Context) error) error {
			return recorder.Write(ctx, name, lockOf(order), f)
		}
		ship := orders.shipOnce(func(ctx context.Context, _ uint64) error { return sleep(ctx, 50*time.Millisecond) })
		s := &service{locker: locker, log: slog.New(slog.DiscardHandler), probes: &probes{locker: locker}}
		s.ship = func(ctx context.Context, order uint64) error {
			defer recorder.Section(name, lockOf(order))()
			return ship(ctx, order)
		}
		copies.Go(func() {
			for sleep(ctx, 10*time.Millisecond) == nil {
				order := current.Load()
				if s.post(strconv.FormatUint(order, 10)) == http.StatusNoContent {
					current.CompareAndSwap(order, order+1)
				}
			}
		})
	}
	copies.Wait()
	chaos.Verify(t, recorder)
	chaos.VerifyReleased(t, recorder)
}
