package distlock

import "time"

// An Option changes one acquisition.
type Option func(*acquireOptions)

// WithTTL sets the length of the lease instead of [Config].TTL. The same bounds apply.
func WithTTL(ttl time.Duration) Option {
	return func(o *acquireOptions) { o.ttl, o.ownTTL = ttl, true }
}

// WithAutoExtend extends the lease in the background, every third of its TTL, until it is
// released or lost. An extension that gets no answer in time is tried again, and its answer still
// counts for as long as the lease lasts.
func WithAutoExtend() Option {
	return func(o *acquireOptions) {
		if !o.renew { // WithMaxHold may come before it
			o.renew, o.maxHold = true, maxTTL
		}
	}
}

// WithMaxHold is like [WithAutoExtend], but stops extending the lease d after its
// acquisition. The lease then expires within one TTL. d must be positive.
func WithMaxHold(d time.Duration) Option {
	return func(o *acquireOptions) { o.renew, o.maxHold = true, min(d, maxTTL) }
}

// acquireOptions are the settings of one acquisition: the Config's, changed by its options.
type acquireOptions struct {
	ttl, nodeTimeout time.Duration
	ownTTL           bool          // set by WithTTL
	renew            bool          // extend the lease automatically
	maxHold          time.Duration // for how long after the acquisition
	once             bool          // a success of another owner ends the wait
	rejections       *rejections   // nil if the first rejection ends the wait
}

func (c *Config) acquireOptions(opts []Option) (acquireOptions, error) {
	if len(opts) == 0 {
		return acquireOptions{ttl: c.TTL, nodeTimeout: c.NodeTimeout}, nil
	}
	o := acquireOptions{ttl: c.TTL, nodeTimeout: c.NodeTimeout} // escapes to the heap
	for _, opt := range opts {
		if opt == nil {
			return o, invalid("an option is nil")
		}
		opt(&o)
	}
	if o.ownTTL {
		if err := c.checkTTL("WithTTL", o.ttl); err != nil {
			return o, err
		}
		o.ttl = wholeMillis(o.ttl)
		o.nodeTimeout = c.nodeTimeoutFor(o.ttl)
	}
	if o.renew && o.maxHold <= 0 {
		return o, invalid("WithMaxHold is %v: it must be positive; use WithAutoExtend to extend without limit", o.maxHold)
	}
	return o, nil
}

// nodeTimeoutFor returns the node timeout for a lease of length ttl. A node that takes half
// of the lease to answer leaves too little of it.
func (c *Config) nodeTimeoutFor(ttl time.Duration) time.Duration {
	if ttl < c.TTL {
		return min(c.NodeTimeout, ttl/2)
	}
	return c.NodeTimeout
}
