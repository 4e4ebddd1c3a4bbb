package chaos

import (
	"context"
	"fmt"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/effect"
)

// Suffer makes a node answer with errors: see [Condition].
type Suffer struct {
	Node int
	From Condition
}

// conditionNames has, for each error reply, the code that is its server.Refusal.
var conditionNames = [...]string{
	"healthy", "READONLY", "LOADING", "OOM", "MISCONF", "NOAUTH", "NOPERM", "a bad certificate",
}

func (c Condition) String() string {
	if int(c) < len(conditionNames) {
		return conditionNames[c]
	}
	return fmt.Sprintf("condition(%d)", uint8(c))
}

// Row implements [Fault].
func (f Suffer) Row() history.Row {
	switch f.From {
	case IsLoading:
		return history.Loading
	case IsFull:
		return history.OutOfMemory
	case HasMisconf:
		return history.Misconf
	case WantsPassword, ForbidsScripts:
		return history.AuthFailure
	case BadCertificate:
		return history.TLSFailure
	default:
		return history.ReadOnly
	}
}

func (f Suffer) String() string { return fmt.Sprintf("%v on node %d", f.From, f.Node) }

// Target implements [Fault].
func (f Suffer) Target(w World) (node, client string) { return nodeName(w, f.Node), "" }

// Breaks implements [Fault].
func (Suffer) Breaks() history.Assumption { return "" }

// Inject implements [Fault].
func (f Suffer) Inject(ctx context.Context, w World) (func(context.Context) error, error) {
	n, err := nodeAt(w, f.Node)
	if err != nil {
		return nil, err
	}
	if f.From == Healthy {
		return nil, noEffect("From is Healthy")
	}
	set := func(c Condition) step { return func(ctx context.Context) error { return n.Suffer(ctx, c) } }
	return occupy(ctx, n, effect.Condition, set(f.From), set(Healthy))
}

// FlushScripts runs SCRIPT FLUSH on a node, which empties its script cache. Other programs may need
// the scripts of an existing server, so without AllowDestructive its proxy imitates the fault.
type FlushScripts struct{ Node int }

// Row implements [Fault].
func (FlushScripts) Row() history.Row { return history.NoScript }

func (f FlushScripts) String() string { return fmt.Sprintf("SCRIPT FLUSH on node %d", f.Node) }

// Target implements [Fault].
func (f FlushScripts) Target(w World) (node, client string) { return nodeName(w, f.Node), "" }

// Breaks implements [Fault].
func (FlushScripts) Breaks() history.Assumption { return "" }

// Inject implements [Fault].
func (f FlushScripts) Inject(ctx context.Context, w World) (func(context.Context) error, error) {
	n, _ := nodeAt(w, f.Node) // do reports the error
	if n, ok := n.(*node); ok && n.s.Permits([]any{"script", "flush"}) != nil {
		return nothing, n.imitateScriptFlush()
	}
	return do(ctx, w, f.Node, "script", "flush")
}

// do runs a command on node i. heal does nothing.
func do(ctx context.Context, w World, i int, args ...any) (heal func(context.Context) error, err error) {
	n, err := nodeAt(w, i)
	if err != nil {
		return nil, err
	}
	_, err = n.Do(ctx, args...)
	return nothing, noteCommand(ctx, n, err)
}

// nothing is the heal function of a fault without a duration.
func nothing(context.Context) error { return nil }

func nodeAt(w World, i int) (Node, error) {
	if all := w.Nodes(); i >= 0 && i < len(all) {
		return all[i], nil
	}
	return nil, fmt.Errorf("%w: there is no node %d", ErrUnsupported, i)
}

func nodeName(w World, i int) string {
	if n, err := nodeAt(w, i); err == nil {
		return n.Name()
	}
	return fmt.Sprintf("node %d", i)
}
