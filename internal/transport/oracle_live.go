package transport

import (
	"fmt"
	"os"
	"sync/atomic"
	"syscall"
	"unsafe"

	"github.com/lilith/distlock/internal/transport/admit"
	"github.com/lilith/distlock/internal/transport/probe"
)

// This file runs the oracle beside each decision of a live lane, and panics at the first difference.

// The counters. All processes share them if DISTLOCK_ORACLE names a file of their size.
const (
	comparedAnswers = iota
	comparedRounds
	comparedRooms
	comparedDeadlines
	repeatedComparisons
	otherProgress
	largestOtherProgress
	differences
)

func counters() *[8]atomic.Int64 {
	file, err := os.OpenFile(os.Getenv("DISTLOCK_ORACLE"), os.O_RDWR, 0)
	if err != nil {
		return new([8]atomic.Int64)
	}
	shared, err := syscall.Mmap(int(file.Fd()), 0, 64, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_SHARED)
	mustAgree(err)
	return (*[8]atomic.Int64)(unsafe.Pointer(&shared[0]))
}

var shared *[8]atomic.Int64

func init() { shared = counters() }

func mustAgree(err error) {
	if err != nil {
		shared[differences].Add(1)
		panic(fmt.Sprint("the oracle disagrees: ", err))
	}
}

// agree calls compare. The pools and a few atomic values can change between the two readings, although the mutex is held.
// So a difference counts if it lasts. The lane itself cannot change meanwhile.
func agree(counter int, compare func() error) {
	shared[counter].Add(1)
	err := compare()
	for try := 0; err != nil && try < 3; try++ {
		shared[repeatedComparisons].Add(1)
		err = compare()
	}
	mustAgree(err)
}

func (l *lane) checkedRecord(f *flight, err error, now instant) {
	shared[comparedAnswers].Add(1)
	mustAgree(l.old.compareRecord(f, err, now))
}

func (l *lane) checkedRound(now instant) (r probe.Round) {
	agree(comparedRounds, func() error { r = l.planRound(now); return l.old.compareRound(r, now) })
	return r
}

func (l *lane) checkedRoom(now instant) (n int, why admit.Reason) {
	agree(comparedRooms, func() error { n, why = l.room(now); return l.old.compareRoom(n, now) })
	return n, why
}

// checkProgress stores the progress of r as each question did, and counts how often progressAt differs from that. It may
// be later, if answers have landed out of order and no question has come between them. It must never be earlier.
func (r *Request) checkProgress() {
	shared[comparedDeadlines].Add(1)
	r.oldProgressAt = max(r.oldProgressAt, r.oldAnswerAhead())
	switch by := max(r.since, r.progressAt()) - max(r.since, r.oldProgressAt); {
	case by < 0:
		mustAgree(fmt.Errorf("a request has lost %v", -by))
	case by > 0:
		shared[otherProgress].Add(1)
		shared[largestOtherProgress].Store(max(shared[largestOtherProgress].Load(), int64(by)))
	}
}

func (r *Request) oldAnswerAhead() instant {
	switch {
	case r.isUnawaited, r.isCopied:
		return 0
	case r.flight != nil:
		return r.flight.oldProgressAt
	case r.isRenewal():
		return r.lane.answeredAt
	}
	return r.lane.oldAdvancedAt
}
