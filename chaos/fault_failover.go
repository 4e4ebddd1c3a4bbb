package chaos

import (
	"context"
	"fmt"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/check"
	"github.com/lilith/distlock/internal/chaos/effect"
)

// Failover kills a node's master. Healing the fault promotes a replica that lags, behind the same
// address. So wait before the healing for as long as your own failover takes.
//
// The replica is empty, so the completion records of Once are lost too. To let it keep older data,
// inject [Remember] when the lag should begin.
//
// The new master delays new locks for four seconds, in which holders re-create their keys: see
// distlock.Config.NoRecovery. To see that others stay out, add a second worker with its own Locker,
// Trace and Section, and let the first one work for six seconds.
//
// Because of that delay, [Kinds] and [StartNemesis] have no failover. Use [Inject], or give a
// [Nemesis] a plan with one.
//
// The fault needs the nodes of [Embedded] or [Processes], and does not work on existing servers.
// Those nodes have no replicas before the promotion, so the fault does not suit a program with
// Config.MinReplicas or Config.FailoverGuard. With Processes, the new master has also just started,
// so Config.RestartGuard protects more than it would in a real failover. Test those settings with
// the [Scenarios].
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
