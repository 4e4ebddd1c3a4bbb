//go:build integration

package scenario_test

import (
	"context"
	"testing"
	"time"

	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/chaos/report"
	"github.com/lilith/distlock/internal/chaos/scenario"
)

// A node ends a lease by its own clock. If two quorums have only one node in common, one wrong clock
// suffices for two holders. These tests play clock-jump with each way in which a clock can be wrong.

// A clockedNode has another way to move its clock.
type clockedNode struct {
	scenario.Node
	jump func(by time.Duration) error
}

func (n clockedNode) JumpClock(_ context.Context, by time.Duration) error { return n.jump(by) }

// requireTwoHoldersAfter plays clock-jump on the fixture's nodes. jump moves their clocks.
func (s *fixture) requireTwoHoldersAfter(jump func(node int, by time.Duration) error) {
	setup := setupOf(s.t, nil, len(s.Nodes()), longLease)
	setup.Start = func(string) (*scenario.Cluster, error) {
		c := clusterOf(s.Cluster)
		c.Close = func() error { return nil }
		for i, n := range c.Nodes {
			c.Nodes[i] = clockedNode{n, func(by time.Duration) error { return jump(i, by) }}
		}
		return c, nil
	}
	requireOutcomes(s.t, setup, map[string]report.Outcome{"clock-jump": report.NeedsFencing})
}

// Of five nodes, the first holder has A, B and C. C's clock jumps forward, and the second gets C, D and E.
func TestAClockThatJumpsForwardMakesTwoHolders(t *testing.T) {
	t.Parallel()
	requireOutcomes(t, setupOf(t, chaos.StartEmbedded, 5, longLease), map[string]report.Outcome{"clock-jump": report.NeedsFencing})
}

// The same on servers whose own clocks jump, not only the TTLs of their keys. TIME jumps too, which
// limits the fencing counter.
func TestAServersOwnClockThatJumpsForwardMakesTwoHolders(t *testing.T) {
	s := ownClocks(t, 3)
	s.requireTwoHoldersAfter(func(node int, by time.Duration) error {
		s.jump(node, by)
		return nil
	})
}

// A node's clock runs faster than DriftFactor allows for.
func TestAClockFasterThanDriftFactorMakesTwoHolders(t *testing.T) {
	onEachCluster(t, func(t *testing.T, s *fixture) {
		s.requireTwoHoldersAfter(func(node int, _ time.Duration) error {
			// So much faster that most of the lease remains for its holder when the key expires on the
			// node, even on a slow machine.
			heal, err := chaos.SkewClock{Node: node, Rate: 200}.Inject(t.Context(), s.Cluster)
			for expired := false; err == nil && !expired; time.Sleep(10 * time.Millisecond) {
				var keys any
				if keys, err = s.Nodes()[node].Do(t.Context(), "keys", "clock-jump.*:lock"); err == nil {
					expired = len(keys.([]any)) == 0
				}
			}
			if err != nil {
				return err
			}
			return heal(t.Context())
		})
	}, 3)
}
