package scenario

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lilith/distlock"
)

// A call is the call of a trial.
type call struct {
	name   string // of the method
	terms  terms
	renews bool
	limit  time.Duration // of WithMaxHold, or 0
	period time.Duration // of Once; of Complete if the lease ends so

	group     *distlock.Group // set before the work starts
	reelected bool            // Lead has begun a second term; set before it returns
}

func (c *call) String() string {
	return fmt.Sprintf("%s (%v%s%s%s)", c.name, c.terms, onlyIf(c.renews, ", renewed"),
		onlyIf(c.limit > 0, fmt.Sprint(" for ", c.limit)),
		onlyIf(c.period > 0, fmt.Sprint(", completion record kept for ", c.period)))
}

func onlyIf(condition bool, text string) string {
	if condition {
		return text
	}
	return ""
}

// terms are what a caller asks for.
type terms struct {
	ttl, grace time.Duration
	permits    int // at least 1
	shared     bool
}

func (x terms) options() []distlock.Option {
	opts := []distlock.Option{distlock.WithTTL(x.ttl), distlock.WithGrace(x.grace)}
	if x.shared {
		return append(opts, distlock.WithShared())
	}
	if x.permits > 1 {
		return append(opts, distlock.WithPermits(x.permits))
	}
	return opts
}

func (x terms) String() string {
	return fmt.Sprint("TTL ", x.ttl, onlyIf(x.grace > 0, fmt.Sprint(", grace period ", x.grace.Round(time.Millisecond))),
		onlyIf(x.permits > 1, fmt.Sprintf(", %d permits", x.permits)), onlyIf(x.shared, ", shared"))
}

// drawTTL returns less than a second if brief is set, and otherwise from 40 seconds to three hours.
func (t *trial) drawTTL(brief bool) time.Duration {
	if brief {
		return time.Duration(400+t.rand.IntN(400)) * time.Millisecond
	}
	return (time.Duration(40_000+t.rand.IntN(40_000)) * time.Millisecond) << t.rand.IntN(8)
}

// drawTerms returns the terms of a caller. Callers may disagree about the kind of lease.
func (t *trial) drawTerms(brief bool) terms {
	x := terms{ttl: t.drawTTL(brief), permits: 1, shared: t.readers && !t.oneIn(3)}
	x.grace = pick(t, 0, 0, x.ttl/8, x.ttl/3)
	if t.permits > 0 {
		x.permits = pick(t, t.permits, t.permits, t.permits, t.permits-1)
	}
	return x
}

// drawCall draws the call, and returns it as a recipe with its options.
func (t *trial) drawCall() (recipe, []distlock.Option) {
	c := &t.call
	switch c.terms = t.drawTerms(t.brief); {
	case len(t.keys) > 1:
		c.name = pick(t, "AcquireAll", "DoAll")
	case c.terms.shared:
		c.name = pick(t, "Acquire", "Do")
	case c.terms.permits > 1:
		c.name = pick(t, "Acquire", "Do", "Lead")
	default:
		c.name = pick(t, "Acquire", "Acquire", "Acquire", "Do", "Lead", "Once", "Once")
	}
	if c.name == "Once" || c.name == "Acquire" && !c.terms.shared && t.oneIn(2) {
		c.period = pick(t, time.Millisecond, t.drawTTL(false)) // over before the work is, or not in this trial
	}
	opts := c.terms.options()
	if c.renews = !strings.HasPrefix(c.name, "Acquire") || t.oneIn(2); c.renews && t.oneIn(4) {
		c.limit = c.terms.ttl / 2
		opts = append(opts, distlock.WithMaxHold(c.limit))
	} else if c.renews && strings.HasPrefix(c.name, "Acquire") {
		opts = append(opts, distlock.WithAutoExtend())
	}
	return t.recipe(), opts
}

// recipe returns the call as a recipe, which waits for the lock until its context ends.
func (t *trial) recipe() recipe {
	c, keys := &t.call, slices.Clone(t.keys)
	t.rand.Shuffle(len(keys), func(i, j int) { keys[i], keys[j] = keys[j], keys[i] })
	return func(ctx context.Context, l *distlock.Locker, key string, fn work, opts ...distlock.Option) error {
		waiting := append(slices.Clone(opts), distlock.WithWait(forever))
		inGroup := func(ctx context.Context, g *distlock.Group) error {
			c.group = g
			return fn(ctx)
		}
		switch c.name {
		case "Do":
			return withDo(ctx, l, key, fn, opts...)
		case "Once":
			return withOnce(c.period)(ctx, l, key, fn, opts...)
		case "DoAll":
			return l.DoAll(ctx, keys, inGroup, waiting...)
		case "Lead":
			led := false
			return l.Lead(ctx, key, func(ctx context.Context) error {
				if c.reelected, led = led, true; c.reelected {
					return nil
				}
				return fn(ctx)
			}, opts...)
		case "AcquireAll":
			g, err := l.AcquireAll(ctx, keys, waiting...)
			if err != nil {
				return err
			}
			held, cancel := g.Context(ctx)
			defer cancel()
			return errors.Join(inGroup(held, g), g.Release(ctx))
		default:
			h, err := l.Acquire(ctx, key, waiting...)
			return c.workUnder(ctx, h, err, fn)
		}
	}
}

// workUnder calls fn under a lease that was acquired or resumed, unless that has failed, and ends the lease.
func (c *call) workUnder(ctx context.Context, h *distlock.Handle, err error, fn work) error {
	if err != nil {
		return err
	}
	held, cancel := h.Context(ctx)
	defer cancel()
	if err = fn(held); err == nil && c.period > 0 && h.IsHeld() {
		return h.Complete(ctx, c.period)
	}
	return errors.Join(err, h.Release(ctx))
}
