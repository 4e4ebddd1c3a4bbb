package chaos

import (
	"context"
	"fmt"
	"time"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/effect"
)

// Slow delays a node's replies.
type Slow struct {
	Node int
	By   time.Duration
}

// Row implements [Fault].
func (Slow) Row() history.Row { return history.SlowNode }

func (f Slow) String() string { return fmt.Sprintf("slow (%v) on node %d", f.By, f.Node) }

// Target implements [Fault].
func (f Slow) Target(w World) (node, client string) { return nodeName(w, f.Node), "" }

// Breaks implements [Fault].
func (Slow) Breaks() history.Assumption { return "" }

// Inject implements [Fault].
func (f Slow) Inject(ctx context.Context, w World) (func(context.Context) error, error) {
	return trouble(ctx, w, f.Node, Trouble{Delay: f.By})
}

// A Way is the direction in which a partition drops traffic.
type Way uint8

// Directions of a partition.
const (
	BothWays  Way = iota
	ToNode        // requests are lost
	FromNode      // requests are executed, replies are lost
	WithReset     // connections are reset, and new ones refused
)

var wayNames = [...]string{"both ways", "requests", "replies", "refusing"}

func (w Way) String() string {
	if int(w) < len(wayNames) {
		return wayNames[w]
	}
	return fmt.Sprintf("way(%d)", uint8(w))
}

func (w Way) trouble() Trouble {
	switch w {
	case ToNode:
		return Trouble{DropRequests: true}
	case FromNode:
		return Trouble{DropReplies: true}
	case WithReset:
		return Trouble{Refuse: true}
	default:
		return Trouble{DropRequests: true, DropReplies: true}
	}
}

// Cut disconnects one node from all clients. A connection that has lost data stays silent after the
// healing, because a stream cannot continue after a gap. New connections work.
type Cut struct {
	Node int
	Way  Way
}

// Row implements [Fault].
func (Cut) Row() history.Row { return history.Partition }

func (f Cut) String() string { return fmt.Sprintf("partition (%v) of node %d", f.Way, f.Node) }

// Target implements [Fault].
func (f Cut) Target(w World) (node, client string) { return nodeName(w, f.Node), "" }

// Breaks implements [Fault].
func (Cut) Breaks() history.Assumption { return "" }

// Inject implements [Fault].
func (f Cut) Inject(ctx context.Context, w World) (func(context.Context) error, error) {
	return trouble(ctx, w, f.Node, f.Way.trouble())
}

// Partitioned disconnects several nodes from all clients: a minority or a majority.
type Partitioned struct {
	Nodes NodeSet
	Way   Way
}

// Row implements [Fault].
func (Partitioned) Row() history.Row { return history.Partition }

func (f Partitioned) String() string {
	return fmt.Sprintf("partition (%v) of nodes %v", f.Way, f.Nodes)
}

// Target implements [Fault]. The fault has no single target.
func (Partitioned) Target(World) (node, client string) { return "", "" }

// Breaks implements [Fault].
func (Partitioned) Breaks() history.Assumption { return "" }

// On implements [Wide].
func (f Partitioned) On() NodeSet { return f.Nodes }

// Inject implements [Fault].
func (f Partitioned) Inject(ctx context.Context, w World) (func(context.Context) error, error) {
	return f.Nodes.inject(ctx, w, func(i int) (func(context.Context) error, error) {
		return trouble(ctx, w, i, f.Way.trouble())
	})
}

// LoseReplies makes a node execute requests, and resets the connection instead of replying. The
// fault ends after Count replies. It spares the replies to a Locker's polls for restarts.
type LoseReplies struct {
	Node  int
	Count int
}

// Row implements [Fault].
func (LoseReplies) Row() history.Row { return history.ReplyLost }

func (f LoseReplies) String() string {
	return fmt.Sprintf("%s lost on node %d", replyCount(f.Count), f.Node)
}

// Target implements [Fault].
func (f LoseReplies) Target(w World) (node, client string) { return nodeName(w, f.Node), "" }

// Breaks implements [Fault].
func (LoseReplies) Breaks() history.Assumption { return "" }

// Inject implements [Fault].
func (f LoseReplies) Inject(ctx context.Context, w World) (func(context.Context) error, error) {
	return trouble(ctx, w, f.Node, Trouble{LoseReplies: f.Count})
}

func replyCount(n int) string {
	if n == 1 {
		return "1 reply"
	}
	return fmt.Sprintf("%d replies", n)
}

// CutReplies resets connections in the middle of a node's replies. The fault ends after Count replies.
type CutReplies struct {
	Node  int
	Count int
}

// Row implements [Fault].
func (CutReplies) Row() history.Row { return history.ResetMidReply }

func (f CutReplies) String() string {
	return fmt.Sprintf("%s cut short on node %d", replyCount(f.Count), f.Node)
}

// Target implements [Fault].
func (f CutReplies) Target(w World) (node, client string) { return nodeName(w, f.Node), "" }

// Breaks implements [Fault].
func (CutReplies) Breaks() history.Assumption { return "" }

// Inject implements [Fault].
func (f CutReplies) Inject(ctx context.Context, w World) (func(context.Context) error, error) {
	return trouble(ctx, w, f.Node, Trouble{CutReplies: f.Count})
}

// Deaden makes the open connections of a node half-open: both sides consider them established, but
// no data passes. New connections work. Healing resets the half-open ones. If no connection is open,
// [Inject] waits briefly for one.
type Deaden struct{ Node int }

// Row implements [Fault].
func (Deaden) Row() history.Row { return history.HalfOpen }

func (f Deaden) String() string { return fmt.Sprintf("half-open connections on node %d", f.Node) }

// Target implements [Fault].
func (f Deaden) Target(w World) (node, client string) { return nodeName(w, f.Node), "" }

// Breaks implements [Fault].
func (Deaden) Breaks() history.Assumption { return "" }

// Inject implements [Fault].
func (f Deaden) Inject(ctx context.Context, w World) (func(context.Context) error, error) {
	return trouble(ctx, w, f.Node, Trouble{HalfOpen: true})
}

// trouble sets the network faults of node i. heal ends them.
func trouble(ctx context.Context, w World, i int, t Trouble) (heal func(context.Context) error, err error) {
	n, err := nodeAt(w, i)
	if err != nil {
		return nil, err
	}
	if t == (Trouble{}) || t.Delay < 0 || t.LoseReplies < 0 || t.CutReplies < 0 {
		return nil, noEffect("its By or Count is not positive")
	}
	if n, ok := n.(*node); ok && t.HalfOpen {
		if !awaitTarget(ctx, n, func() bool { return n.p.Connections() > 0 }) {
			return nil, noEffect("no connection to " + n.name + " is open")
		}
	}
	set := func(t Trouble) step { return func(ctx context.Context) error { return n.Trouble(ctx, t) } }
	return occupy(ctx, n, effect.Network, set(t), set(Trouble{}))
}
