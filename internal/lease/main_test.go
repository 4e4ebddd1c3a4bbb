package lease_test

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/lilith/distlock/internal/lease"
)

func TestMain(m *testing.M) {
	goleak.VerifyTestMain(m)
}

const (
	ms = time.Millisecond

	ttl      = 3 * time.Second
	validity = ttl - 30*ms - 2*ms
)

var margin = lease.Margin{Drift: 0.01}

var (
	errExpired    = errors.New("expired")
	errReleased   = errors.New("released")
	errRefused    = errors.New("refused")
	errUnanswered = errors.New("unanswered")
)

// A holder has a lease, and counts the calls of Hooks.Lost.
type holder struct {
	lease.Lease
	began  time.Time
	losses atomic.Int32
}

// hold returns a lease that begins now.
func hold() *holder {
	h := &holder{began: time.Now()}
	h.Init(lease.NewTerm(ttl, margin), margin, lease.Hooks{
		Expired: func(lease.Expiry, time.Duration, time.Duration) error { return errExpired },
		Lost:    func() { h.losses.Add(1) },
	})
	return h
}

// age returns the time since the lease began.
func (h *holder) age() time.Duration { return time.Since(h.began) }

// length returns the time from the beginning of the lease to the end of its term.
func (h *holder) length() time.Duration {
	term, _ := h.Term()
	return term.EndWall().Sub(h.began)
}

// extend makes an extension to which the nodes answer after latency.
func (h *holder) extend(ttl, latency time.Duration, a lease.Answer) (justLost bool, err error) {
	term, _, err := h.BeginExtension(ttl)
	if err != nil {
		return false, err
	}
	time.Sleep(latency)
	h.FinishExtension()
	return h.Apply(term, a, map[lease.Answer]error{lease.Refused: errRefused, lease.Unknown: errUnanswered}[a])
}
