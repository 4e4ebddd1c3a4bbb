package chaos

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/effect"
)

// Crash kills a node's process. The node restarts with its data.
type Crash struct{ Node int }

// Row implements [Fault].
func (Crash) Row() history.Row { return history.NodeCrash }

func (f Crash) String() string { return fmt.Sprintf("crash of node %d", f.Node) }

// Target implements [Fault].
func (f Crash) Target(w World) (node, client string) { return nodeName(w, f.Node), "" }

// Breaks implements [Fault].
func (Crash) Breaks() history.Assumption { return "" }

// Inject implements [Fault].
func (f Crash) Inject(ctx context.Context, w World) (func(context.Context) error, error) {
	return crash(ctx, w, f.Node, Kept)
}

// Forget kills a node's process. The node restarts without data.
type Forget struct{ Node int }

// Row implements [Fault].
func (Forget) Row() history.Row { return history.CrashMemoryLost }

func (f Forget) String() string { return fmt.Sprintf("crash with memory lost of node %d", f.Node) }

// Target implements [Fault].
func (f Forget) Target(w World) (node, client string) { return nodeName(w, f.Node), "" }

// Breaks implements [Fault].
func (Forget) Breaks() history.Assumption { return history.KeptMemory }

// Inject implements [Fault].
func (f Forget) Inject(ctx context.Context, w World) (func(context.Context) error, error) {
	return crash(ctx, w, f.Node, Empty)
}

// StayDown kills a node's process and restarts it after longer than a lease, as the Redlock
// specification recommends for nodes without persistence.
type StayDown struct {
	Node int
	Down time.Duration // minimum downtime; if it is healed earlier, the history shows a plain restart
	With Memory        // data after the restart
}

// Row implements [Fault].
func (StayDown) Row() history.Row { return history.DelayedRestart }

func (f StayDown) String() string {
	return fmt.Sprintf("delayed restart (%v, memory %v) of node %d", f.Down, f.With, f.Node)
}

// Target implements [Fault].
func (f StayDown) Target(w World) (node, client string) { return nodeName(w, f.Node), "" }

// Breaks implements [Fault]. The longest TTL is unknown here, so a node that restarts with less
// data always counts as one that lost leases.
func (f StayDown) Breaks() history.Assumption { return f.With.breaks() }

// Lasts implements [Lasting].
func (f StayDown) Lasts() time.Duration { return f.Down }

// Inject implements [Fault].
func (f StayDown) Inject(ctx context.Context, w World) (func(context.Context) error, error) {
	if f.Down <= 0 {
		return nil, errors.New("chaos: StayDown.Down is not positive: set it, or use Crash or Forget")
	}
	return crash(ctx, w, f.Node, f.With)
}

// Remember saves the state of a node for [GoBack] and [Failover]. It does no harm. A plan has one some
// time before each GoBack.
type Remember struct{ Node int }

// Row implements [Fault].
func (Remember) Row() history.Row { return history.OlderData }

func (f Remember) String() string { return fmt.Sprintf("snapshot of node %d", f.Node) }

// Target implements [Fault].
func (f Remember) Target(w World) (node, client string) { return nodeName(w, f.Node), "" }

// Breaks implements [Fault].
func (Remember) Breaks() history.Assumption { return "" }

// Inject implements [Fault].
func (f Remember) Inject(ctx context.Context, w World) (func(context.Context) error, error) {
	n, err := nodeAt(w, f.Node)
	if err != nil {
		return nil, err
	}
	return nothing, n.Remember(ctx)
}

// GoBack kills a node's process. The node restarts with its data at the last [Remember], or without
// data if there was none.
type GoBack struct{ Node int }

// Row implements [Fault].
func (GoBack) Row() history.Row { return history.OlderData }

func (f GoBack) String() string { return fmt.Sprintf("restart on older data of node %d", f.Node) }

// Target implements [Fault].
func (f GoBack) Target(w World) (node, client string) { return nodeName(w, f.Node), "" }

// Breaks implements [Fault].
func (GoBack) Breaks() history.Assumption { return history.KeptMemory }

// Inject implements [Fault].
func (f GoBack) Inject(ctx context.Context, w World) (func(context.Context) error, error) {
	return crash(ctx, w, f.Node, Older)
}

// Freeze stops a node's process, as SIGSTOP does: it accepts connections and answers nothing.
type Freeze struct{ Node int }

// Row implements [Fault].
func (Freeze) Row() history.Row { return history.NodeFrozen }

func (f Freeze) String() string { return fmt.Sprintf("freeze of node %d", f.Node) }

// Target implements [Fault].
func (f Freeze) Target(w World) (node, client string) { return nodeName(w, f.Node), "" }

// Breaks implements [Fault].
func (Freeze) Breaks() history.Assumption { return "" }

// Inject implements [Fault].
func (f Freeze) Inject(ctx context.Context, w World) (func(context.Context) error, error) {
	n, err := nodeAt(w, f.Node)
	if err != nil {
		return nil, err
	}
	return occupy(ctx, n, effect.Stopped, n.Freeze, n.Thaw)
}

// A PowerCut kills several nodes at once.
type PowerCut struct {
	Nodes NodeSet
	With  Memory // data after the restart
}

// Row implements [Fault].
func (f PowerCut) Row() history.Row {
	if f.With == Kept {
		return history.NodeCrash
	}
	return history.CrashMemoryLost
}

func (f PowerCut) String() string {
	return fmt.Sprintf("power cut (memory %v) on nodes %v", f.With, f.Nodes)
}

// Target implements [Fault]. The fault has no single target.
func (PowerCut) Target(World) (node, client string) { return "", "" }

// Breaks implements [Fault].
func (f PowerCut) Breaks() history.Assumption { return f.With.breaks() }

// On implements [Wide].
func (f PowerCut) On() NodeSet { return f.Nodes }

// Inject implements [Fault].
func (f PowerCut) Inject(ctx context.Context, w World) (func(context.Context) error, error) {
	return f.Nodes.inject(ctx, w, func(i int) (func(context.Context) error, error) {
		return crash(ctx, w, i, f.With)
	})
}

// crash kills node i. heal starts it with the given memory.
func crash(ctx context.Context, w World, i int, with Memory) (heal func(context.Context) error, err error) {
	n, err := nodeAt(w, i)
	if err != nil {
		return nil, err
	}
	if f, ok := n.(interface{ CanForget() bool }); ok && with != Kept && !f.CanForget() {
		return nil, fmt.Errorf("%w: %s cannot restart without its data", ErrUnsupported, n.Name())
	}
	if with > Older {
		return nil, fmt.Errorf("%w: there is no %v", ErrUnsupported, with)
	}
	board := boardOf(ctx, n)
	return occupy(ctx, n, effect.Down, n.Crash, func(ctx context.Context) error {
		err := n.Start(ctx, with)
		if err != nil && with == Older { // There is no snapshot.
			with = Empty
			err = n.Start(ctx, with)
		}
		if err == nil && with == Empty {
			board.EndKeys()
		}
		return err
	})
}

var memoryNames = [...]string{"kept", "empty", "older"}

func (m Memory) String() string {
	if int(m) < len(memoryNames) {
		return memoryNames[m]
	}
	return fmt.Sprintf("memory(%d)", uint8(m))
}

func (m Memory) breaks() history.Assumption {
	if m == Kept {
		return ""
	}
	return history.KeptMemory
}
