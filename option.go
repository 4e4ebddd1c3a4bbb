package distlock

import "time"

// An Option changes one acquisition.
type Option func(*terms)

// WithTTL sets the length of the lease instead of [Config].TTL. The same bounds apply.
func WithTTL(ttl time.Duration) Option {
	return func(t *terms) { t.ttl, t.ownTTL = ttl, true }
}

// WithAutoExtend extends the lease in the background, every third of its TTL, until it is
// released or lost. An extension that gets no answer in time is tried again, and its answer still
// counts for as long as the lease lasts.
func WithAutoExtend() Option {
	return func(t *terms) {
		if !t.renew { // WithMaxHold may come before it
			t.renew, t.maxHold = true, maxTTL
		}
	}
}

// WithMaxHold is like [WithAutoExtend], but stops extending the lease d after its
// acquisition. The lease then expires within one TTL. d must be positive.
func WithMaxHold(d time.Duration) Option {
	return func(t *terms) { t.renew, t.maxHold = true, min(d, maxTTL) }
}

// terms are the settings of one acquisition: those of its options, and the Config's.
type terms struct {
	ttl, nodeTimeout time.Duration
	ownTTL           bool          // set by WithTTL
	renew            bool          // extend the lease automatically
	maxHold          time.Duration // for how long after the acquisition
	once             bool          // a success of another owner ends the wait
	rejections       *rejections   // nil if the first one ends the wait
}

func (c *Config) terms(opts []Option) (terms, error) {
	if len(opts) == 0 {
		return terms{ttl: c.TTL, nodeTimeout: c.NodeTimeout}, nil
	}
	t := terms{ttl: c.TTL, nodeTimeout: c.NodeTimeout} // escapes to the heap
	for _, opt := range opts {
		if opt == nil {
			return t, invalid("an option is nil")
		}
		opt(&t)
	}
	if t.ownTTL {
		if err := c.checkTTL("WithTTL", t.ttl); err != nil {
			return t, err
		}
		t.ttl = wholeMillis(t.ttl)
		t.nodeTimeout = c.nodeTimeoutFor(t.ttl)
	}
	if t.renew && t.maxHold <= 0 {
		return t, invalid("WithMaxHold is %v: it must be positive; use WithAutoExtend to extend without limit", t.maxHold)
	}
	return t, nil
}

// nodeTimeoutFor returns the node timeout for a lease of length ttl. A node that takes half
// of the lease to answer leaves too little of it.
func (c *Config) nodeTimeoutFor(ttl time.Duration) time.Duration {
	if ttl < c.TTL {
		return min(c.NodeTimeout, ttl/2)
	}
	return c.NodeTimeout
}
