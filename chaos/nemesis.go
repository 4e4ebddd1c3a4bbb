package chaos

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/wait"
)

// A Nemesis injects the faults of a plan into a world, and heals them. Its zero value is ready to
// use. Calls of Run must not overlap; the other methods may be called concurrently. In a test,
// [StartNemesis] is simpler.
type Nemesis struct {
	late atomic.Int64 // faults that were skipped because their node still had another one

	mu          sync.Mutex
	active      []string // in order of injection
	injected    int
	skipped     int
	unsupported map[history.Row]string
	impossible  map[string]bool // forms of faults that the world does not support
	last        map[string]chan struct{}
}

// Injected returns the number of injected faults so far.
func (n *Nemesis) Injected() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.injected
}

// Skipped returns the number of skipped faults so far. A fault is skipped if the world does not
// support it, if its node still has another fault, or if it finds no target.
func (n *Nemesis) Skipped() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.skipped
}

// Active returns the descriptions of the faults that are in effect.
func (n *Nemesis) Active() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Clone(n.active)
}

// Unsupported returns the rows with unsupported faults so far, each with the reason.
func (n *Nemesis) Unsupported() map[history.Row]string {
	n.mu.Lock()
	defer n.mu.Unlock()
	reasons := make(map[history.Row]string, len(n.unsupported))
	for row, reason := range n.unsupported {
		reasons[row] = reason
	}
	return reasons
}

// Run injects each fault of the plan at its time, counted from now, heals it, and records it. It
// returns when all faults are healed. If ctx is cancelled, it injects no more faults, heals those
// in effect, and returns nil. Faults of one node or client never overlap, even if healing takes
// long.
//
// An error means that a fault could not be healed within half a minute, so the world is no longer
// usable. Failed injections are recorded in the history and are not an error.
func (n *Nemesis) Run(ctx context.Context, plan []Planned, w World, r *Recorder) error {
	n.mu.Lock()
	if n.unsupported == nil {
		n.unsupported = make(map[history.Row]string)
	}
	n.impossible, n.last = make(map[string]bool), make(map[string]chan struct{})
	n.mu.Unlock()
	var wg sync.WaitGroup
	var mu sync.Mutex
	var errs []error
	start := time.Now()
	for _, p := range plan {
		if !wait.For(ctx, p.At-time.Since(start)) {
			break
		}
		turn := n.queue(p.Fault, w)
		wg.Go(func() { // wg.Wait below
			defer close(turn.healed)
			if err := n.runFault(ctx, p, turn, w, r); err != nil {
				mu.Lock()
				defer mu.Unlock()
				errs = append(errs, err)
			}
		})
	}
	wg.Wait()
	r.Amend(func(h *history.History) { h.Healed = r.Now() })
	return errors.Join(errs...)
}

// A turn orders the faults that act on the same node or client.
type turn struct {
	before []chan struct{} // closed when the earlier faults are healed
	healed chan struct{}   // closed when this fault is healed
}

func (n *Nemesis) queue(f Fault, w World) turn {
	n.mu.Lock()
	defer n.mu.Unlock()
	t := turn{healed: make(chan struct{})}
	for _, id := range targets(f, w) {
		if before := n.last[id]; before != nil {
			t.before = append(t.before, before)
		}
		n.last[id] = t.healed
	}
	return t
}

// targets returns identifiers of the nodes and clients that f acts on. A client is identified by
// its index, because its name changes when it is replaced.
func targets(f Fault, w World) []string {
	var ids []string
	if f, ok := f.(Wide); ok {
		for _, i := range f.On().List() {
			ids = append(ids, "node "+nodeName(w, i))
		}
		return ids
	}
	node, client := f.Target(w)
	if node != "" {
		ids = append(ids, "node "+node)
	}
	for i, c := range w.Clients() {
		if client != "" && c.Name() == client {
			ids = append(ids, fmt.Sprintf("client %d", i))
		}
	}
	return ids
}

// runFault waits for the fault's turn, injects the fault, and heals it.
func (n *Nemesis) runFault(ctx context.Context, p Planned, t turn, w World, r *Recorder) error {
	waiting, cancel := context.WithTimeout(ctx, max(p.For, minWait))
	defer cancel()
	for _, before := range t.before {
		select {
		case <-before:
		case <-waiting.Done():
			if ctx.Err() == nil {
				n.late.Add(1)
			}
			<-before // so that later faults do not overtake earlier ones
			n.skip(p.Fault, nil)
			return nil
		}
	}
	if n.isImpossible(p.Fault) {
		n.skip(p.Fault, nil)
		return nil
	}
	patience := min(max(p.For, minWait), aimWithin) // the node's next fault waits meanwhile
	if f, ok := p.Fault.(Aimed); ok {
		patience = 0 // Aim does the waiting
		aiming, cancel := context.WithTimeout(ctx, max(p.For, aimWithin))
		if f.Aim(aiming, w) != nil {
			p.Fault = unaimed(f)
		}
		cancel()
	}
	if ctx.Err() != nil {
		return nil
	}
	name := p.Fault.String()
	heal, err := injectWithin(ctx, p.Fault, w, r, patience)
	if err != nil {
		n.skip(p.Fault, err)
		return nil
	}
	if _, harmless := p.Fault.(Remember); harmless {
		return nil
	}
	n.begin(name)
	defer n.end(name)
	if f, ok := p.Fault.(Lasting); ok {
		p.For = max(p.For, f.Lasts())
	}
	wait.For(ctx, p.For)
	return heal()
}

const (
	minWait   = 100 * time.Millisecond // minimum wait for a node that has another fault
	aimWithin = 2 * time.Second        // the wait for the target of a fault, and at least for the moment of an Aimed one
)

func (n *Nemesis) begin(fault string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.injected++
	n.active = append(n.active, fault)
}

func (n *Nemesis) end(fault string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	i := slices.Index(n.active, fault)
	n.active = slices.Delete(n.active, i, i+1)
}

func (n *Nemesis) isImpossible(f Fault) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.impossible[form(f)]
}

// skip counts a skipped fault, and remembers whether the world supports it.
func (n *Nemesis) skip(f Fault, err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.skipped++
	if errors.Is(err, ErrUnsupported) {
		n.impossible[form(f)] = true
		n.unsupported[f.Row()] = err.Error()
	}
}

// form returns a name for the variant of a fault. A world may support some variants of a row only.
func form(f Fault) string {
	s := fmt.Sprintf("%v %v", f.Row(), reflect.TypeOf(f))
	switch f := f.(type) {
	case Suffer:
		return s + f.From.String()
	case Cut:
		return s + f.Way.String()
	case Partitioned:
		return s + f.Way.String()
	case StayDown:
		return s + f.With.String()
	case PowerCut:
		return s + f.With.String()
	}
	return s
}
