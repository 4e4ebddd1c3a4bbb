package redistest_test

import (
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/lilith/distlock/internal/test/redistest"
)

// On two threads, this test crashes the race detector.
func TestTimersThatAreDueAtOnceFireOnVirtualTime(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		began := time.Now()
		var all sync.WaitGroup
		for range 4 {
			all.Go(func() {
				for range 20_000 {
					<-time.After(0)
				}
				assert.Zero(t, time.Since(began))
			})
		}
		all.Wait()
	})
}
