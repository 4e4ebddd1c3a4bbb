package chaos

import (
	"runtime"
	"sync/atomic"
	"time"

	"github.com/lilith/distlock/chaos/internal/check"
)

// A stallMeter measures how late goroutines run on this machine. The checks allow for that delay,
// because it is not the library's fault.
type stallMeter struct {
	worst  atomic.Int64 // largest delay so far, in nanoseconds
	recent atomic.Int64 // the same since it was last set to 0
	end    chan struct{}
	ended  chan struct{}
}

func newStallMeter() *stallMeter {
	m := &stallMeter{end: make(chan struct{}), ended: make(chan struct{})}
	go m.run() // stop waits for it
	return m
}

func (m *stallMeter) run() {
	defer close(m.ended)
	const nap = 2 * time.Millisecond
	timer := time.NewTimer(nap)
	defer timer.Stop()
	for {
		began := time.Now()
		timer.Reset(nap)
		select {
		case <-timer.C:
			// A goroutine whose timer fires runs next. One that was preempted waits for all others.
			runtime.Gosched()
			late := int64(time.Since(began) - nap)
			m.worst.Store(max(m.worst.Load(), late))
			m.recent.Store(max(m.recent.Load(), late))
		case <-m.end:
			return
		}
	}
}

func (m *stallMeter) stop() {
	close(m.end)
	<-m.ended
}

// slack returns the tolerance for late operations and signals. It allows for three of the longest
// delays, because up to three goroutines run between a timer and the record.
func (m *stallMeter) slack() time.Duration {
	return max(check.UsualSlack, 3*time.Duration(m.worst.Load()))
}

// delayed reports whether healthy nodes may have missed the timeout recently. A request through a proxy and its
// answer wake about six goroutines, and each may be late.
func (m *stallMeter) delayed(timeout time.Duration) bool {
	return 6*time.Duration(m.recent.Load()) > min(timeout, 2*check.UsualSlack)
}
