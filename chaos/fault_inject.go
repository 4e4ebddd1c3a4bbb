package chaos

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/wait"
)

// Inject injects f into w and records it in r. Call heal once to end the fault. heal tries for half
// a minute, even if ctx is cancelled.
//
// A fault that w does not support is not recorded. A fault that has failed is recorded with its
// error, and so is one that would do nothing, such as [LoseReplies] without a Count.
//
// On a [Cluster], a fault that needs an open connection or a key, such as [Deaden] or [DeleteLock],
// waits up to two seconds for one. So it can follow an acquisition whose request has not reached
// every node yet.
//
// A node has one network fault, one [Condition] and one clock rate at a time. A second fault of the
// same kind replaces the first, and the history shows that the first has ended. The second is
// refused if it would replace a fault on only some of that fault's nodes.
func Inject(ctx context.Context, f Fault, w World, r *Recorder) (heal func() error, err error) {
	return injectWithin(ctx, f, w, r, aimWithin)
}

// injectWithin is Inject for a fault that may wait for its target for the given time.
func injectWithin(ctx context.Context, f Fault, w World, r *Recorder, patience time.Duration) (heal func() error, err error) {
	f = byValue(f)
	o := &observation{recorder: r, in: injectionOf(f, w), patience: patience}
	o.in.Start = r.Now()
	var nodes []Node
	if w != nil { // A program's own fault may need no world.
		nodes = w.Nodes()
	}
	r.noteNodes(nodes)
	if w != nil && o.in.Client != "" {
		r.noteClient(w, o.in.Client)
	}
	undo, err := f.Inject(context.WithValue(ctx, observationKey{}, o), w)
	in := o.in
	if isBuiltIn(f) {
		in.Start = max(in.Start, o.retriedAt) // no operation has met the fault while it waited
		if in.Row.Traits().Instant || in.Key != "" {
			in.Applied = r.Now()
		}
	} else {
		in.Key = ""
	}
	_, isSnapshot := f.(Remember)
	switch {
	case isSnapshot && err == nil:
		return func() error { return nil }, nil
	case isSnapshot, errors.Is(err, ErrUnsupported) && o.changed == nil:
		return nil, err
	case err != nil:
		in.Err, in.Changed = err.Error(), o.changed
		r.Injection(in)()
		return nil, err
	}
	ended := sync.OnceFunc(r.beginInjection(in, func(in *history.Injection) {
		if isBuiltIn(f) {
			actual := actualRestart(f, nodes, in.End-in.Start)
			in.Row, in.Fault, in.Breaks = actual.Row(), actual.String(), actual.Breaks()
		}
	}))
	if isBuiltIn(f) {
		o.onEnd(ended)
	}
	return func() error {
		if err := healWithRetries(ctx, w, undo); err != nil {
			return fmt.Errorf("chaos: %v cannot be healed: %w", f, err)
		}
		ended()
		return nil
	}, nil
}

// injectionOf returns what f says about itself.
func injectionOf(f Fault, w World) history.Injection {
	in := history.Injection{Row: f.Row(), Fault: f.String(), Breaks: f.Breaks()}
	in.Node, in.Client = f.Target(w)
	if f, ok := f.(Wide); ok {
		for _, i := range f.On().List() {
			in.Nodes = append(in.Nodes, nodeName(w, i))
		}
	}
	return in
}

// actualRestart returns the restart that f has turned out to be, or f if it is no restart. A node may have stayed
// down too briefly, have had no snapshot, or have been started with its data by [Cluster.Heal].
func actualRestart(f Fault, nodes []Node, down time.Duration) Fault {
	memory := func(i int, planned Memory) Memory {
		if n, ok := nodes[i].(*node); ok {
			return Memory(n.startedWith.Load())
		}
		return planned
	}
	plain := func(i int, planned Memory) Fault {
		return [...]Fault{Kept: Crash{i}, Empty: Forget{i}, Older: GoBack{i}}[memory(i, planned)]
	}
	switch f := f.(type) {
	case Crash:
		return plain(f.Node, Kept)
	case Forget:
		return plain(f.Node, Empty)
	case GoBack:
		return plain(f.Node, Older)
	case Failover:
		if n, ok := nodes[f.Node].(*node); ok && !n.isPromoted.Load() {
			return plain(f.Node, Kept)
		}
	case StayDown:
		if down < f.Down {
			return plain(f.Node, f.With)
		}
		return StayDown{f.Node, f.Down, memory(f.Node, f.With)}
	case PowerCut:
		worst := Kept
		for _, i := range f.Nodes.List() {
			worst = max(worst, memory(i, f.With))
		}
		return PowerCut{f.Nodes, worst}
	}
	return f
}

// healWithin is how long healing a fault is retried.
const healWithin = 30 * time.Second

const healPause = 20 * time.Millisecond

// healWithRetries retries heal until it succeeds, its node is closed or healWithin has passed, even if
// ctx has ended.
func healWithRetries(ctx context.Context, w World, heal step) error {
	if _, ok := w.(interface{ RetriesHealing() }); ok { // An event of the simulation must not wait.
		return heal(ctx)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), healWithin)
	defer cancel()
	for {
		err := heal(ctx)
		if err == nil || errors.Is(err, errClosed) || !wait.For(ctx, healPause) {
			return err
		}
	}
}
