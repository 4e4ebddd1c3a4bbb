// Package stall measures how late goroutines run on this machine. The checks allow for that delay,
// because neither the library nor the program under test is to blame for it.
package stall

import (
	"runtime"
	"sync/atomic"
	"time"
)

// A Meter measures delays from Start to Stop. Its methods are safe for concurrent use.
type Meter struct {
	worst, recent atomic.Int64 // in nanoseconds
	end, ended    chan struct{}
}

// Start returns a Meter that is measuring.
func Start() *Meter {
	m := &Meter{end: make(chan struct{}), ended: make(chan struct{})}
	go m.run() // Stop waits for it
	return m
}

func (m *Meter) run() {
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
			m.Note(time.Since(began) - nap)
		case <-m.end:
			m.Note(time.Since(began) - nap)
			return
		}
	}
}

// Note records a delay.
func (m *Meter) Note(late time.Duration) {
	m.worst.Store(max(m.worst.Load(), int64(late)))
	m.recent.Store(max(m.recent.Load(), int64(late)))
}

// Stop ends the measurement. Call it once.
func (m *Meter) Stop() {
	close(m.end)
	<-m.ended
}

// Worst returns the longest delay so far.
func (m *Meter) Worst() time.Duration { return time.Duration(m.worst.Load()) }

// Recent returns the longest delay since Reset.
func (m *Meter) Recent() time.Duration { return time.Duration(m.recent.Load()) }

// Reset restarts the measurement of Recent.
func (m *Meter) Reset() { m.recent.Store(0) }

// Allowance returns how late an event may be recorded if a goroutine can be late by worst. Up to three
// goroutines run between a timer and the record.
func Allowance(worst time.Duration) time.Duration { return 3 * worst }
