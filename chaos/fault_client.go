package chaos

import (
	"context"
	"fmt"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/effect"
)

// Pause pauses a client and resumes it later. [Cluster.Clients] says what that means within one process.
type Pause struct {
	Client int
	In     history.OpKind // operation during which to pause the client; "": at any time
}

// Row implements [Fault].
func (Pause) Row() history.Row { return history.ClientPause }

func (f Pause) String() string { return fmt.Sprintf("pause%s of client %d", inside(f.In), f.Client) }

// Target implements [Fault].
func (f Pause) Target(w World) (node, client string) { return "", clientName(w, f.Client) }

// Breaks implements [Fault]. Leases allow for paused holders.
func (Pause) Breaks() history.Assumption { return "" }

// Aim implements [Aimed].
func (f Pause) Aim(ctx context.Context, w World) error { return awaitOp(ctx, w, f.Client, f.In) }

// Inject implements [Fault].
func (f Pause) Inject(ctx context.Context, w World) (func(context.Context) error, error) {
	c, err := clientAt(w, f.Client)
	if err != nil {
		return nil, err
	}
	return stopClient(ctx, c, effect.Stopped, c.Pause, c.Resume)
}

// Kill kills a client, which releases nothing. Another client replaces it. [Cluster.Clients] says what that
// means within one process.
type Kill struct {
	Client int
	In     history.OpKind // operation during which to kill the client; "": at any time
}

// Row implements [Fault].
func (Kill) Row() history.Row { return history.HolderCrash }

func (f Kill) String() string { return fmt.Sprintf("crash%s of client %d", inside(f.In), f.Client) }

// Target implements [Fault].
func (f Kill) Target(w World) (node, client string) { return "", clientName(w, f.Client) }

// Breaks implements [Fault].
func (Kill) Breaks() history.Assumption { return "" }

// Aim implements [Aimed].
func (f Kill) Aim(ctx context.Context, w World) error { return awaitOp(ctx, w, f.Client, f.In) }

// Inject implements [Fault].
func (f Kill) Inject(ctx context.Context, w World) (func(context.Context) error, error) {
	c, err := clientAt(w, f.Client)
	if err != nil {
		return nil, err
	}
	return stopClient(ctx, c, effect.Down, c.Crash, c.Start)
}

// stopClient pauses or kills a client, unless it is dead.
func stopClient(ctx context.Context, c Client, slot effect.Slot, stop, undo step) (heal step, err error) {
	if boardOf(ctx, c).Holder(effect.Down) != nil {
		return nil, noEffect(c.Name() + " has been killed")
	}
	return occupy(ctx, c, slot, stop, undo)
}

// unaimed returns f without the moment that it has missed, so that its record does not name that moment.
func unaimed(f Fault) Fault {
	switch f := f.(type) {
	case Pause:
		return Pause{Client: f.Client}
	case Kill:
		return Kill{Client: f.Client}
	}
	return f
}

func inside(op history.OpKind) string {
	if op == "" {
		return ""
	}
	return " in " + string(op)
}

// An awaitable client has a method Await that returns when the client begins an operation, or when
// ctx ends.
type awaitable interface {
	Await(ctx context.Context, op history.OpKind) error
}

// awaitOp waits until client i begins op, if the client supports that.
func awaitOp(ctx context.Context, w World, i int, op history.OpKind) error {
	c, err := clientAt(w, i)
	if err != nil || op == "" {
		return err
	}
	if c, ok := c.(awaitable); ok {
		return c.Await(ctx, op)
	}
	return nil
}

func clientAt(w World, i int) (Client, error) {
	if all := w.Clients(); i >= 0 && i < len(all) {
		return all[i], nil
	}
	return nil, fmt.Errorf("%w: there is no client %d", ErrUnsupported, i)
}

func clientName(w World, i int) string {
	if c, err := clientAt(w, i); err == nil {
		return c.Name()
	}
	return fmt.Sprintf("client %d", i)
}
