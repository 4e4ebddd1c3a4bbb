package chaos

import (
	"context"
	"fmt"
	"time"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/effect"
)

// JumpClock sets a node's clock forward, or back if By is negative. Healing does not undo it, as
// that would be a second jump.
type JumpClock struct {
	Node int
	By   time.Duration
}

// Row implements [Fault].
func (f JumpClock) Row() history.Row {
	if f.By < 0 {
		return history.ClockBackward
	}
	return history.ClockForward
}

func (f JumpClock) String() string {
	if f.By < 0 {
		return fmt.Sprintf("clock back (%v) on node %d", -f.By, f.Node)
	}
	return fmt.Sprintf("clock forward (%v) on node %d", f.By, f.Node)
}

// Target implements [Fault].
func (f JumpClock) Target(w World) (node, client string) { return nodeName(w, f.Node), "" }

// Breaks implements [Fault]. A jump back only makes keys live longer.
func (f JumpClock) Breaks() history.Assumption {
	if f.By > 0 {
		return history.SoundClocks
	}
	return ""
}

// Inject implements [Fault].
func (f JumpClock) Inject(ctx context.Context, w World) (func(context.Context) error, error) {
	n, err := nodeAt(w, f.Node)
	if err != nil {
		return nil, err
	}
	if f.By.Abs() < time.Millisecond {
		return nil, noEffect("By is less than a millisecond, the resolution of a key's expiry")
	}
	if err := needLockKeys(ctx, w, n); err != nil {
		return nil, err
	}
	return nothing, noteCommand(ctx, n, n.JumpClock(ctx, f.By))
}

// needLockKeys returns an error if n is a shared server on which a jump would change no key.
func needLockKeys(ctx context.Context, w World, n Node) error {
	if s := sharedServer(n); s == nil || s.Prefix == "" { // Without a prefix, the jump is unsupported.
		return nil
	}
	_, err := pickKey(ctx, w, n, 0, func(k nodeKeys) []string { return k.all })
	return err
}

// JumpClocks sets the clocks of several nodes forward, or back if By is negative, as a wrong time
// server does. Healing does not undo it.
type JumpClocks struct {
	Nodes NodeSet
	By    time.Duration
}

// Row implements [Fault].
func (f JumpClocks) Row() history.Row { return JumpClock{By: f.By}.Row() }

func (f JumpClocks) String() string {
	if f.By < 0 {
		return fmt.Sprintf("clocks back (%v) on nodes %v", -f.By, f.Nodes)
	}
	return fmt.Sprintf("clocks forward (%v) on nodes %v", f.By, f.Nodes)
}

// Target implements [Fault]. The fault has no single target.
func (JumpClocks) Target(World) (node, client string) { return "", "" }

// Breaks implements [Fault].
func (f JumpClocks) Breaks() history.Assumption { return JumpClock{By: f.By}.Breaks() }

// On implements [Wide].
func (f JumpClocks) On() NodeSet { return f.Nodes }

// Inject implements [Fault].
func (f JumpClocks) Inject(ctx context.Context, w World) (func(context.Context) error, error) {
	return f.Nodes.inject(ctx, w, func(i int) (func(context.Context) error, error) {
		return JumpClock{i, f.By}.Inject(ctx, w)
	})
}

// SkewClock makes a node's clock run too fast or too slow.
type SkewClock struct {
	Node int
	Rate float64 // 1: correct
}

// Row implements [Fault].
func (SkewClock) Row() history.Row { return history.ClockRate }

func (f SkewClock) String() string { return fmt.Sprintf("clock rate %g on node %d", f.Rate, f.Node) }

// Target implements [Fault].
func (f SkewClock) Target(w World) (node, client string) { return nodeName(w, f.Node), "" }

// withinDrift is the largest rate that breaks no assumption. The library allows for a drift of 1%
// and 2 ms by default, and the node's clock may be inexact.
const withinDrift = 1.005

// Breaks implements [Fault]. A slow clock only makes keys live longer.
func (f SkewClock) Breaks() history.Assumption {
	if f.Rate > withinDrift {
		return history.SoundClocks
	}
	return ""
}

// Inject implements [Fault].
func (f SkewClock) Inject(ctx context.Context, w World) (func(context.Context) error, error) {
	n, err := nodeAt(w, f.Node)
	if err != nil {
		return nil, err
	}
	switch {
	case f.Rate == 1:
		return nil, noEffect("a Rate of 1 is that of a correct clock")
	case !(f.Rate > 0):
		return nil, fmt.Errorf("%w: Rate must be positive", ErrUnsupported)
	}
	set := func(rate float64) step { return func(ctx context.Context) error { return n.RateClock(ctx, rate) } }
	return occupy(ctx, n, effect.Rate, set(f.Rate), set(1))
}
