package chaos

import (
	"context"
	"fmt"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/check"
	"github.com/lilith/distlock/internal/chaos/effect"
)

// Failover kills a node's process. When the fault is healed, a replica that lags is promoted, and the node's
// address leads to it. That replica has the node's data at the last [Remember], or none if there was none.
// So the time until the healing is the time that a deployment takes to notice the failure.
//
// The new master grants no lock for four seconds, in which holders put back their keys: see
// distlock.Config.NoRecovery. For that reason [Kinds] has no failover. Give a [Nemesis] a plan with one instead.
//
// The fault needs the nodes of [Embedded] or [Processes]. They have no replicas before the promotion, so it does not
// suit a program with Config.MinReplicas. With Processes, the new master has also just started, so Config.RestartGuard
// protects more than it would in a real failover.
type Failover struct{ Node int }

// Row implements [Fault].
func (Failover) Row() history.Row { return history.OlderData }

func (f Failover) String() string { return fmt.Sprintf("%s of node %d", check.Failover, f.Node) }

// Target implements [Fault].
func (f Failover) Target(w World) (node, client string) { return nodeName(w, f.Node), "" }

// Breaks implements [Fault].
func (Failover) Breaks() history.Assumption { return history.KeptMemory }

// Inject implements [Fault].
func (f Failover) Inject(ctx context.Context, w World) (func(context.Context) error, error) {
	target, err := nodeAt(w, f.Node)
	if err != nil {
		return nil, err
	}
	n, ok := target.(*node)
	if !ok || !n.CanForget() {
		return nil, fmt.Errorf("%w: %s cannot fail over; use the nodes of Embedded or Processes", ErrUnsupported, target.Name())
	}
	return occupy(ctx, n, effect.Down, n.Crash, n.promoteReplica)
}
