package sim

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos"
)

// DrawSharing returns the run of [Draw] with permits, with readers, or with both on the same keys.
// Some acquisitions remain plain ones.
func DrawSharing(seed uint64, miniredis bool) Config {
	c := Draw(seed, miniredis)
	r := rand.New(rand.NewPCG(seed, 0x5a4e))
	kind := r.IntN(5)
	if kind <= 2 {
		c.Permits = []int{2, 2, 3, 5}[r.IntN(4)]
	}
	c.Readers = kind >= 2
	for i := range c.Workers {
		c.Workers[i] += r.IntN(2) // more callers than permits
	}
	return c
}

func (c *Config) sharing() bool { return c.Permits > 0 || c.Readers }

// drawSharing decides whether the acquisition o asks for a permit or a shared lease, and returns the
// options for that. It draws no number in a run that has neither.
func (w *worker) drawSharing(o *chaos.Op) []distlock.Option {
	switch c := &w.run.config; {
	case c.Readers && w.rand.IntN(5) < 3:
		o.Shared = true
		return []distlock.Option{distlock.WithShared()}
	case c.Permits > 0 && w.rand.IntN(8) > 0:
		o.Permits = c.Permits
		if w.rand.IntN(6) == 0 { // callers may disagree
			o.Permits = 1 + w.rand.IntN(c.Permits)
		}
		return []distlock.Option{distlock.WithPermits(o.Permits)}
	default:
		return nil
	}
}

// permitMark separates the key from the permit in the name of a resource.
const permitMark = "#"

// resourceOf names the resource that a lease protects. Each permit has its own.
func resourceOf(h *distlock.Handle) string { return fmt.Sprint(h.Key(), permitMark, h.Permit()) }

// attemptBound is callBound for an acquisition with the given number of permits, or 0. Its attempt may
// ask for each permit once, and read all of them after each refusal.
func (c *client) attemptBound(permits int) time.Duration {
	if permits <= 1 {
		return c.callBound()
	}
	return time.Duration(permits) * (c.callBound() + 4*c.nodeTimeout)
}

// leaveBound is how long a call that has waited may take to withdraw from the waiting readers or writers.
func (c *client) leaveBound() time.Duration {
	if !c.run.config.Readers {
		return 0
	}
	return 100 * time.Millisecond
}
