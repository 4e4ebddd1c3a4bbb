package chaos

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/lilith/distlock/internal/chaos/effect"
	"github.com/lilith/distlock/internal/chaos/proxy"
)

// Heal ends all faults. Afterwards all nodes run without errors, with correct clocks and without
// network faults, and no client is paused or killed. Keys do not change.
//
// Heal retries until it has succeeded or ctx is cancelled, and then returns what has failed. A
// closed cluster cannot be healed.
func (c *Cluster) Heal(ctx context.Context) error {
	for _, client := range c.Clients() {
		client.(*dialedClient).heal(ctx)
	}
	errs := make([]error, len(c.nodes))
	var healing sync.WaitGroup
	for i, n := range c.nodes {
		healing.Go(func() { errs[i] = n.healUntilDone(ctx) })
	}
	healing.Wait()
	return errors.Join(errs...)
}

// heal ends all faults of the node that it can. It may be retried.
func (n *node) heal(ctx context.Context) error {
	n.p.SetFaults(proxy.Faults{})
	n.board.End(effect.Network)
	n.p.ResetBroken()
	return errors.Join(
		n.RateClock(ctx, 1),
		n.Thaw(ctx),
		n.Suffer(ctx, Healthy),
		n.Start(ctx, Kept),
		n.correctClock(),
	)
}

// healUntilDone retries heal until it succeeds or ctx ends.
func (n *node) healUntilDone(ctx context.Context) error {
	for {
		err := n.heal(ctx)
		if err == nil || errors.Is(err, errClosed) {
			return err
		}
		select {
		case <-ctx.Done():
			return errors.Join(ctx.Err(), err)
		case <-time.After(20 * time.Millisecond):
		}
	}
}

func (n *node) correctClock() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.s.SetClock()
	return nil
}
