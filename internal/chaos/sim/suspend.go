package sim

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/clock"
)

// Suspend suspends the machine that all clients run on: timers stop, and the nodes' clocks
// continue. A test cannot suspend a real machine.
type Suspend struct{ For time.Duration }

// Row implements [chaos.Fault].
func (Suspend) Row() history.Row { return history.ClientPause }

func (s Suspend) String() string { return fmt.Sprintf("clients' machine suspended for %v", s.For) }

// Target implements [chaos.Fault]. The fault affects all clients.
func (Suspend) Target(chaos.World) (node, client string) { return "", "" }

// Breaks implements [chaos.Fault]. The library's clock counts suspended time, so no assumption
// breaks.
func (Suspend) Breaks() history.Assumption { return "" }

// Inject implements [chaos.Fault].
func (s Suspend) Inject(_ context.Context, w chaos.World) (func(context.Context) error, error) {
	r, ok := w.(*run)
	if !ok {
		return nil, chaos.ErrUnsupported
	}
	if s.For <= 0 {
		return nil, errors.New("the fault would do nothing: For is not positive")
	}
	r.suspend(s.For)
	clock.SimulateSuspend(s.For)
	return func(context.Context) error { return nil }, nil
}

// suspends makes Suspend faults.
var suspends = chaos.Kind{
	Row: history.ClientPause,
	New: func(r *rand.Rand, _, _ int, lease time.Duration) chaos.Fault {
		return Suspend{between(r, time.Millisecond, 2*lease)}
	},
}

// A suspension is the virtual time of a suspend, and the total suspended time up to then.
type suspension struct {
	at, total time.Duration
}

// suspend advances the time of the history and the nodes' clocks.
func (r *run) suspend(d time.Duration) {
	r.net.suspend(d)
	r.mu.Lock()
	defer r.mu.Unlock()
	total := d
	if n := len(r.suspends); n > 0 {
		total += r.suspends[n-1].total
	}
	r.suspends = append(r.suspends, suspension{time.Since(r.net.began), total})
}

// historyTime converts t to the time of the history. It counts the suspends up to sent, the time of
// the request that t was computed for.
func (r *run) historyTime(t, sent time.Time) time.Duration {
	at := t.Sub(r.net.began)
	r.mu.Lock()
	defer r.mu.Unlock()
	for i := len(r.suspends) - 1; i >= 0; i-- {
		if r.suspends[i].at <= sent.Sub(r.net.began) {
			return at + r.suspends[i].total
		}
	}
	return at
}
