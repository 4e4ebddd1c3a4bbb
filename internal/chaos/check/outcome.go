package check

import (
	"strings"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/invariant"
)

// checkFailures checks I12: each error is one that the library documents.
func (c *checker) checkFailures() {
	for i := range c.h.Ops {
		o := &c.h.Ops[i]
		if o.Outcome == history.Failed && !c.expected(o) {
			c.violated(invariant.TrueResults, o.Key, o.End, []*history.Op{o},
				"%s of %s by %s failed with an undocumented error: %q",
				o.Kind, o.Key, actorName(o), o.Err)
		}
	}
}

// expected reports whether an undocumented error is the client's doing. The client had closed its
// Locker, or released the lease that it extends or watches.
func (c *checker) expected(o *history.Op) bool {
	if strings.Contains(o.Err, errorText(distlock.ErrClosed)) || o.Kind == history.OpOnce && o.Token != "" || o.Kind == history.OpRun {
		return true // the error of the job's function
	}
	if !strings.Contains(o.Err, errorText(distlock.ErrReleased)) {
		return false
	}
	switch o.Kind {
	case history.OpSignal:
		return true
	case history.OpExtend, history.OpRenew:
		if l := c.leases[o.Token]; l != nil && len(l.releases) > 0 {
			return l.releases[0].Start <= o.End
		}
		return c.crashes.during(o.Client, o.Start, Forever) // the client was killed during the release
	default:
		return false
	}
}

// errorText returns the text of err without the package's name, as it appears in wrapping errors.
func errorText(err error) string { return strings.TrimPrefix(err.Error(), "distlock: ") }
