package distlock

import (
	"context"
	"sync"
	"time"

	"github.com/lilith/distlock/internal/clock"
)

// A Handle is one lease on a key. It can be extended, and ends when it is released or lost.
// All methods are safe for concurrent use.
type Handle struct {
	l          *Locker
	key        string
	redisKey   string // key with Config.KeyPrefix
	leaseKey   string // where the nodes store the lease: redisKey, or the key of its permit
	mode       mode
	permit     int
	token      string
	fencing    int64
	ttl        time.Duration
	acquiredAt time.Time
	granted    clock.Instant   // when the nodes had granted it
	ctx        context.Context // of the acquisition, which may have ended
	handOvers  int             // consecutive ones that led to this lease
	resumed    bool            // Resume made it, so no node has confirmed fencing

	// mu guards the fields below. It is not held during a request or a hook.
	mu              sync.Mutex
	until           clock.Instant
	validUntil      time.Time // until, for display
	extensions      int
	failedExtension []Vote        // votes of the last extension, if it failed
	maxTTLSent      time.Duration // to any node
	err             error         // nil while the lease is held; set once
	done            chan struct{} // created by the first call of Done
	onEnd           map[*context.CancelCauseFunc]struct{}
	timer           *time.Timer   // runs tick; created when first needed
	renewAt         clock.Instant // next automatic extension, or never
	renewedAt       clock.Instant // start of the last automatic extension that succeeded, or of the lease
	renewUntil      clock.Instant // no automatic extension from then on
	extending       int           // extensions in flight
	release         releaseState
	period          time.Duration // of the Complete that ended the lease; 0 if Release did
	changed         sync.Cond     // of release, or of extending to 0
}

type releaseState uint8

const (
	notReleased   releaseState = iota
	releasing                  // a request is in flight
	releaseFailed              // too few nodes answered; another Release tries again
	releaseDone
	releaseLost // done, but the lease had ended before
)

// Info describes a lease. It can be encoded as JSON for [Locker.Resume] if Key is valid UTF-8.
type Info struct {
	Key, Token   string // Key is without Config.KeyPrefix
	FencingToken int64
	TTL          time.Duration // as requested for the acquisition
	AcquiredAt   time.Time     // when the request was sent
	ValidUntil   time.Time
	Extensions   int // successful ones, automatic or not
}

// Key returns the key without Config.KeyPrefix.
func (h *Handle) Key() string { return h.key }

// Token returns the value of the key on the nodes, which is unique to this lease.
func (h *Handle) Token() string { return h.token }

// FencingToken returns a number that is larger than that of every earlier lease on the key.
// Pass it to the resource that the lock protects. The resource must reject a request whose
// token is smaller than one that it has seen. The token is below 2^53, and 0 only with
// Config.NoFencing, for a shared lease, or if [Locker.Resume] was given none.
func (h *Handle) FencingToken() int64 { return h.fencing }

// ValidUntil returns when the lease ends unless it is extended. That is earlier than the key
// expires, by the allowance for clock drift. Use it for display only: if the machine was
// suspended, it is wrong, while IsHeld, Done and Context are right.
func (h *Handle) ValidUntil() time.Time {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.validUntil
}

// Info returns the present state of the lease.
func (h *Handle) Info() Info {
	h.mu.Lock()
	defer h.mu.Unlock()
	return Info{
		Key: h.key, Token: h.token, FencingToken: h.fencing, TTL: h.ttl,
		AcquiredAt: h.acquiredAt, ValidUntil: h.validUntil, Extensions: h.extensions,
	}
}

// IsHeld reports whether the lease has neither ended by the local clock nor been released or
// lost. It sends no request: a deleted key is noticed by the next extension.
func (h *Handle) IsHeld() bool { return h.Err() == nil }

// Err returns nil while the lease is held, and then always the same error, which matches
// [ErrLost] or [ErrReleased].
func (h *Handle) Err() error {
	h.mu.Lock()
	lost, err := h.expireLocked(), h.err
	h.mu.Unlock()
	if lost {
		h.traceLost(h.background())
	}
	return err
}

// Done returns a channel that is closed when the lease is released or lost, and up to 3 ms
// before it ends by the local clock. It does not depend on answers of the nodes. If the
// machine was suspended, it is closed within a second after it resumes.
func (h *Handle) Done() <-chan struct{} {
	_ = h.Err() // ends the lease if its time is over
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.done == nil {
		h.done = make(chan struct{})
		if h.err != nil {
			close(h.done)
		}
		h.startTimerLocked()
	}
	return h.done
}

// cancelOnEnd calls cancel with the error of the lease when it ends, which may be at once. The
// function returned prevents it.
func (h *Handle) cancelOnEnd(cancel context.CancelCauseFunc) (forget func()) {
	_ = h.Err()
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.err != nil {
		cancel(h.err)
		return func() {}
	}
	if h.onEnd == nil {
		h.onEnd = make(map[*context.CancelCauseFunc]struct{}, 1)
	}
	h.onEnd[&cancel] = struct{}{}
	h.startTimerLocked()
	return func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		delete(h.onEnd, &cancel)
	}
}

func (h *Handle) invalid(op string, verdict error, votes []Vote) *InvalidLockError {
	return &InvalidLockError{Key: h.key, Token: h.token, Op: op, Votes: votes, verdict: verdict}
}
