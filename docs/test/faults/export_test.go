package export_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9/logging"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/redlock"
)

func TestExportsNeverOverlap(t *testing.T) {
	cluster, recorder := chaos.Embedded(t, 3), chaos.NewRecorder()   // three servers in the test process
	chaos.StartNemesis(t, cluster, recorder, chaos.NemesisOptions{}) // crashes, freezes and partitions them
	runWorkers(t, cluster, recorder)                                 // your code
	chaos.Verify(t, recorder)                                        // fails if two workers overlapped
	chaos.VerifyReleased(t, recorder)                                // fails if a lock was never released
}

func runWorkers(t *testing.T, cluster *chaos.Cluster, recorder *chaos.Recorder) {
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	var workers sync.WaitGroup
	for _, name := range []string{"web-1", "web-2", "web-3"} {
		cfg := distlock.Config{TTL: time.Second, Trace: recorder.Trace(name)}
		locker, err := redlock.New(cluster.Dial(), cfg)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = locker.Close() })
		workers.Go(func() {
			for ctx.Err() == nil { // under faults, errors are expected
				_ = locker.Do(ctx, "export", func(held context.Context) error {
					defer recorder.Section(name, "export")()
					return export(held)
				})
			}
		})
	}
	workers.Wait()
}

// export stands for your work. It takes two TTLs, and stops when its context is cancelled.
func export(ctx context.Context) error {
	select {
	case <-time.After(2 * time.Second):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func init() { logging.Disable() } // go-redis logs each failed connection
