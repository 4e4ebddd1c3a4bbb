package chaos

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/effect"
	"github.com/lilith/distlock/internal/chaos/wait"
)

// An observation is what a fault of this package has really done. Fault.Inject cannot return that,
// so [Inject] passes the observation in the context.
type observation struct {
	recorder *Recorder
	in       history.Injection
	changed  []string // the nodes that a fault has changed, or may have changed, before it failed

	patience  time.Duration // how long the fault may wait for its target
	retriedAt time.Duration // on the recorder's clock: when the fault last looked for its target again, or 0

	mu     sync.Mutex
	claims int    // that have not ended
	isOver bool   // there were claims, and all have ended
	ended  func() // records the end; nil until the fault is recorded
}

// observationKey leads to the observation of a fault. Fault.Inject is public, and has no other argument that could carry it.
type observationKey struct{}

// observed returns the observation in ctx, or one that nobody reads.
func observed(ctx context.Context) *observation {
	if o, ok := ctx.Value(observationKey{}).(*observation); ok {
		return o
	}
	return &observation{recorder: NewRecorder()}
}

// awaitTarget waits briefly until isThere finds the connection or the key that a fault needs on n, and reports
// whether it has. A call on a quorum returns with the majority, so its request to n may still be on its way.
// Only the nodes of a Cluster are waited for, because an event of the simulation must not wait.
func awaitTarget(ctx context.Context, n Node, isThere func() bool) bool {
	pause := 5 * time.Millisecond // It doubles, because a search for a key scans the whole database.
	o := observed(ctx)
	_, isOfCluster := n.(*node)
	for deadline := time.Now().Add(o.patience); !isThere(); pause *= 2 {
		if !isOfCluster || !time.Now().Before(deadline) || !wait.For(ctx, min(pause, time.Until(deadline))) {
			return false
		}
		if o.changed == nil { // otherwise the fault is already in effect on another node
			o.retriedAt = o.recorder.Now()
		}
	}
	return true
}

// countClaims adds n to the open claims, and records the end of the fault after the last one.
func (o *observation) countClaims(n int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.claims += n
	o.isOver = o.claims == 0
	if o.isOver && o.ended != nil {
		o.ended()
	}
}

// onEnd calls ended once the fault is in effect on none of its targets.
func (o *observation) onEnd(ended func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.ended = ended
	if o.isOver {
		ended()
	}
}

// A target is a [Node] or a [Client].
type target interface{ Name() string }

// boardOf returns the board of t. The recorder keeps those of targets that have none of their own.
func boardOf(ctx context.Context, t target) *effect.Board {
	if t, ok := t.(interface{ Board() *effect.Board }); ok {
		return t.Board()
	}
	_, isNode := t.(Node)
	board, _ := observed(ctx).recorder.boards.LoadOrStore(fmt.Sprint(isNode, t.Name()), new(effect.Board))
	return board.(*effect.Board)
}

// A step injects a fault, or heals it.
type step = func(context.Context) error

// occupy injects a fault that replaces the earlier one in its slot. It refuses to replace a part of a
// fault on several nodes, because the history has one end for all of them. heal does nothing if the
// fault has ended in another way.
func occupy(ctx context.Context, t target, slot effect.Slot, inject, undo step) (heal step, err error) {
	o, board := observed(ctx), boardOf(ctx, t)
	isSpared := func(node string) bool { return node != t.Name() && !slices.Contains(o.in.Nodes, node) }
	if earlier := board.Holder(slot); earlier != nil && slices.ContainsFunc(earlier.Nodes, isSpared) {
		return nil, fmt.Errorf("chaos: %s still has the fault %q: heal that first", t.Name(), earlier.Fault)
	}
	if err := inject(ctx); err != nil {
		return nil, err
	}
	if n, ok := t.(Node); ok {
		noteChange(ctx, n)
	}
	claim := &effect.Claim{Fault: o.in.Fault, Nodes: o.in.Nodes, Ended: func() { o.countClaims(-1) }}
	o.countClaims(1)
	board.Take(slot, claim)
	if slot == effect.Down {
		board.End(effect.Stopped)
	}
	return func(ctx context.Context) error {
		if board.Holder(slot) != claim {
			return nil
		}
		if err := undo(ctx); err != nil {
			return err
		}
		board.End(slot)
		return nil
	}, nil
}

// noteChange notes that a fault has changed n, in case it fails later.
func noteChange(ctx context.Context, n Node) {
	o := observed(ctx)
	if !slices.Contains(o.changed, n.Name()) {
		o.changed = append(o.changed, n.Name())
	}
}

// noteCommand calls noteChange if n has executed a command, or if its error leaves that open. It returns err.
func noteCommand(ctx context.Context, n Node, err error) error {
	_, isOfNetwork := errors.AsType[*net.OpError](err)
	isCutShort := errors.Is(err, io.EOF) || errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded)
	if err == nil || isOfNetwork || isCutShort {
		noteChange(ctx, n)
	}
	return err
}

// noEffect returns the error with which a fault is refused that would change nothing.
func noEffect(reason string) error { return errors.New("chaos: the fault would do nothing: " + reason) }
