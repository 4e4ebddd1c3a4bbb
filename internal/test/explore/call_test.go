package explore

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/lilith/distlock"
)

// An option is a distlock.Option, with what it means for the bound of a call.
type option func(*call) distlock.Option

func withTTL(d time.Duration) option {
	return func(c *call) distlock.Option {
		c.ttl = d
		return distlock.WithTTL(d)
	}
}

func withWait(d time.Duration) option {
	return func(c *call) distlock.Option {
		c.wait, c.retries = d, unlimited
		return distlock.WithWait(d)
	}
}

func withRenewEvery(d time.Duration) option {
	return func(*call) distlock.Option { return distlock.WithRenewEvery(d) }
}

func withReentry(*call) distlock.Option { return distlock.WithReentry() }

// withDeadline gives the call's context a deadline.
func withDeadline(d time.Duration) option {
	return func(c *call) distlock.Option {
		c.deadline = c.began + d
		return distlock.WithGrace(grace)
	}
}

const unlimited = math.MaxInt

// A call is one call that needs a lock, as its caller sees it.
type call struct {
	process *process
	locks   []lock
	ctx     context.Context
	options []distlock.Option

	ttl, wait       time.Duration // wait is forever without WithWait
	retries         int
	began, deadline time.Duration
	served          time.Duration // when the work first began, or forever

	// What has happened meanwhile.
	requestTime  time.Duration // of all requests that its process has sent
	answeredTime time.Duration // of those that were answered without an error, within longestRequest
	metAnError   bool          // a node has answered with one
	metAnOwner   bool
	wasRefused   bool // a node has told its process of another owner
	hadCompany   bool // of other calls of its process

	workErr      error
	endedInLease bool // the work has returned while its leases were held
	hasReturned  bool
}

// call notes that a call for the locks begins, and returns what its caller passes. end must get its result.
func (p *process) call(ctx context.Context, retries int, opts []option, locks ...lock) (c *call, end func(error)) {
	w := p.w
	c = &call{process: p, locks: locks, ttl: ttl, wait: forever, retries: retries, began: w.now(), deadline: forever, served: forever}
	if retries == unlimited {
		c.deadline = c.began + callLimit
	}
	for _, opt := range opts {
		c.options = append(c.options, opt(c))
	}
	c.options = locks[0].options(c.options)
	c.ctx = ctx
	cancel := context.CancelFunc(func() {})
	if c.deadline != forever {
		c.ctx, cancel = context.WithTimeout(ctx, c.deadline-c.began)
	}
	w.apply(func() {
		for other := range p.calls {
			other.hadCompany, c.hadCompany = true, true
		}
		w.calls = append(w.calls, c)
	})
	return c, func(err error) {
		defer cancel()
		mustBeValid(err)
		w.apply(func() {
			w.logf("the call of process %d from %v returns %.200v", p.index, c.began, err)
			w.checkResult(c, err)
			c.hasReturned = true
		})
	}
}

// calls yields the calls of p that have not returned.
func (p *process) calls(yield func(*call) bool) {
	for _, c := range p.w.calls {
		if c.process == p && !c.hasReturned && !yield(c) {
			return
		}
	}
}

// work runs the job of c under its leases, one for each of its locks.
func (c *call) work(ctx context.Context, work job, handles ...*distlock.Handle) error {
	w := c.process.w
	for i, h := range handles {
		c.process.rely(ctx, h, c.locks[i])
	}
	c.serve()
	err := work(ctx)
	w.apply(func() {
		c.workErr, c.endedInLease = err, !slices.ContainsFunc(handles, func(h *distlock.Handle) bool { return !h.IsHeld() })
		w.checkLeaseOutlasts(c)
		w.checkLeaseOutlastsRestarts(c, handles)
		w.checkLeaseOutlastsFailovers(c.endedInLease)
	})
	return err
}

// job is work for a function that gets its lease from its context.
func (c *call) job(work job) job {
	return func(ctx context.Context) error { return c.work(ctx, work, distlock.FromContext(ctx)) }
}

// serve notes that c has got its locks.
func (c *call) serve() {
	w := c.process.w
	w.apply(func() {
		if c.served == forever {
			w.checkBound(c)
			w.checkNoNeedlessPause(c)
			c.served = w.now()
		}
	})
}
