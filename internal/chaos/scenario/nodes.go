package scenario

import (
	"context"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/chaos/server"
	"github.com/lilith/distlock/internal/chaos/truth"
	"github.com/lilith/distlock/internal/recovery"
	"github.com/lilith/distlock/internal/scripts"
)

// A span is the nodes with the numbers in [from, to).
type span struct{ from, to int }

func (p span) len() int { return p.to - p.from }

// all yields the numbers of the nodes.
func (p span) all(yield func(int) bool) {
	for i := p.from; i < p.to && yield(i); i++ {
	}
}

func (p span) String() string {
	var numbers []string
	for i := range p.all {
		numbers = append(numbers, strconv.Itoa(i))
	}
	if len(numbers) == 1 {
		return "node " + numbers[0]
	}
	return "nodes " + strings.Join(numbers, ", ")
}

// Schedules name five parts of the nodes. With five nodes:
//
//	everyNode  0 1 2 3 4
//	low        0 1 2      the first majority
//	high           2 3 4  the last majority
//	pivot          2      their common nodes: one, or two of an even number
//	minority   0 1        the largest minority; empty with one or two nodes
func (s *stage) everyNode() span { return span{0, s.n} }
func (s *stage) low() span       { return span{0, s.quorum} }
func (s *stage) high() span      { return span{s.n - s.quorum, s.n} }
func (s *stage) pivot() span     { return span{s.n - s.quorum, s.quorum} }
func (s *stage) minority() span  { return span{0, s.n - s.quorum} }

// start starts the nodes, and waits until they are older than the restart guard, or than the pause of a new server.
func (s *stage) start() {
	if s.setup.Obstacle != "" {
		s.skip(s.setup.Obstacle)
	}
	if s.ctx.Err() != nil {
		s.miss("the run has ended")
	}
	var err error
	if s.cluster, err = s.setup.Start(s.cfg.KeyPrefix); err != nil {
		s.miss("the nodes did not start: %v", err)
	}
	switch {
	case s.cfg.RestartGuard > 0:
		s.awaitAge(s.cfg.RestartGuard)
	case server.HasRecovery(s.cfg) && !s.setup.Existing && !s.cluster.isLent:
		s.awaitAge(recovery.Pause)
	case server.HasRecovery(s.cfg) && s.setup.Existing:
		s.backdatePromotions()
	}
	s.began = time.Now()
}

// backdatePromotions spares the play the pause of an existing master that was once promoted. Each play has a prefix of its own,
// so each would be the first to notice the promotion, although that has taken none of its leases.
func (s *stage) backdatePromotions() {
	for _, n := range s.cluster.Nodes {
		info, _ := n.Do(s.ctx, "info", "replication") // A server that hides it never pauses.
		if marker := server.OldPromotionMarker(fmt.Sprint(info)); marker != "" {
			_, err := n.Do(s.ctx, "set", scripts.PromotionKey(s.cfg.KeyPrefix, 0), marker, "px", time.Hour.Milliseconds())
			s.must(err, "writing the marker of a promotion")
		}
	}
}

// awaitAge waits until all nodes are certainly so old.
func (s *stage) awaitAge(least time.Duration) {
	age := time.Duration(math.Ceil(least.Seconds())+1) * time.Second // the uptime may be a second ahead
	for i := range s.cluster.Nodes {
		if s.uptime(i) < age && !s.setup.Existing {
			s.must(s.cluster.Nodes[i].JumpClock(s.ctx, age), "a clock jump") // ages an embedded node
		}
		for s.uptime(i) < age {
			s.sleep(100 * time.Millisecond)
		}
	}
}

var uptimeField = regexp.MustCompile(`uptime_in_seconds:(\d+)`)

func (s *stage) uptime(node int) time.Duration {
	match := uptimeField.FindStringSubmatch(fmt.Sprint(s.do(node, "info", "server")))
	if match == nil {
		s.skip("INFO does not show the uptime, which the restart guard needs")
	}
	seconds, _ := strconv.Atoi(match[1]) // digits only
	return time.Duration(seconds) * time.Second
}

// do runs a command on a node, past all faults of the network.
func (s *stage) do(node int, args ...any) any {
	reply, err := s.cluster.Nodes[node].Do(s.ctx, args...)
	s.must(err, fmt.Sprintf("%v on node %d", args[0], node))
	return reply
}

// inject applies a fault to each of the nodes. what is the fault as a noun.
func (s *stage) inject(nodes span, what string, fault func(Node, context.Context) error) {
	for i := range nodes.all {
		s.must(fault(s.cluster.Nodes[i], s.ctx), what)
	}
	s.step("%s of %v", what, nodes)
}

// words returns the words for a fault on nodes that the run has started, or else those for what the
// proxies do instead.
func (s *stage) words(own, imitated string) string {
	if s.setup.Existing {
		return imitated
	}
	return own
}

func (s *stage) hang(nodes span) { s.inject(nodes, s.words("hang", "silence"), Node.Freeze) }
func (s *stage) thaw(nodes span) { s.inject(nodes, "return", Node.Thaw) }
func (s *stage) kill(nodes span) { s.inject(nodes, s.words("crash", "disconnection"), Node.Crash) }

// jump sets the clocks of the nodes forward, or back.
func (s *stage) jump(nodes span, by time.Duration) {
	what := fmt.Sprintf("jump by %v in the %s", by, s.words("clock", "keys' expiry"))
	s.inject(nodes, what, func(n Node, ctx context.Context) error { return n.JumpClock(ctx, by) })
}

// delete deletes a lock on the nodes, as an operator or an eviction does.
func (s *stage) delete(key string, nodes span) {
	for i := range nodes.all {
		s.do(i, "del", s.cfg.KeyPrefix+key)
	}
	if nodes.len() > 0 {
		s.step("%q is deleted on %v", key, nodes)
	}
}

// keyOf returns the key in which the nodes store a lease.
func (s *stage) keyOf(h *distlock.Handle) string {
	return scripts.PermitKey(s.cfg.KeyPrefix+h.Key(), h.Permit())
}

// has reports whether a node has a lease.
func (s *stage) has(node int, h *distlock.Handle) bool {
	return s.left(node, s.keyOf(h), h.Token()) > 0
}

// left is [truth.Left].
func (s *stage) left(node int, key, value string) time.Duration {
	left, err := truth.Left(s.ctx, s.cluster.Nodes[node], key, value)
	s.must(err, fmt.Sprintf("reading a key on node %d", node))
	return left
}

// value is [truth.Value].
func (s *stage) value(node int, key string) string {
	value, err := truth.Value(s.ctx, s.cluster.Nodes[node], key)
	s.must(err, fmt.Sprintf("reading a key on node %d", node))
	return value
}
