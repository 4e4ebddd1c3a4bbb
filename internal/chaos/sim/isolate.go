package sim

import (
	"context"
	"errors"
	"fmt"

	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/chaos/history"
)

// Isolate disconnects one client from all nodes. Its connections stay open.
type Isolate struct{ Client int }

// Row implements [chaos.Fault].
func (Isolate) Row() history.Row { return history.Partition }

func (f Isolate) String() string { return fmt.Sprintf("partition of client %d", f.Client) }

// Target implements [chaos.Fault].
func (f Isolate) Target(w chaos.World) (node, client string) {
	return chaos.Pause{Client: f.Client}.Target(w)
}

// Breaks implements [chaos.Fault].
func (Isolate) Breaks() history.Assumption { return "" }

// Inject implements [chaos.Fault].
func (f Isolate) Inject(_ context.Context, w chaos.World) (func(context.Context) error, error) {
	r, ok := w.(*run)
	if !ok || f.Client < 0 || f.Client >= len(r.clients) {
		return nil, chaos.ErrUnsupported
	}
	c := r.clients[f.Client]
	if c.isolated.Swap(true) {
		return nil, errors.New("the client is disconnected already")
	}
	return func(context.Context) error {
		c.isolated.Store(false)
		return nil
	}, nil
}
