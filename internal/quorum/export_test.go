package quorum

import (
	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/majority"
)

// NumBallots is the number of different ballots.
const NumBallots = int(ballots)

// A Kind is what a tally counts.
type Kind = subject

// The kinds are acquiring a lock, extending a lease and releasing it.
const (
	Lock     = onLock
	Lease    = onLease
	Release  = onRelease
	NumKinds = onRelease + 1
)

// Verdict returns the verdict of a tally of size nodes after the given ballots.
func Verdict(size int, kind Kind, got ...int) (v distlock.Verdict, certain bool) {
	t := count(size, kind, got)
	return t.verdict()
}

// Settled returns the verdict after the timeout.
func Settled(size int, kind Kind, got ...int) distlock.Verdict {
	t := count(size, kind, got)
	return t.settled()
}

func count(size int, kind Kind, got []int) tally {
	t := tally{size: size, subject: kind}
	for _, b := range got {
		t.add(ballot(b))
	}
	return t
}

// WakeQuorum returns the function that takes the notifications of size nodes, and one that stops it.
func WakeQuorum(size int, wake func(released bool)) (notify func(token string), stop func()) {
	w := &wakeQuorum{needed: majority.Of(size), wake: wake, ask: func() {}}
	return w.onNotify, w.stop
}
