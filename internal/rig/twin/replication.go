package twin

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/lilith/distlock/internal/scripts"
)

// HelloChannel is where Sentinels announce themselves and their master.
const HelloChannel = "__sentinel__:hello"

// A Replica is a line of INFO replication. The caller decides what a replica has: a Node copies nothing.
type Replica struct {
	IP     string
	Port   int
	Offset int64         // that it has acknowledged: see [Node.Offset]
	Lag    time.Duration // since then
}

// replication is the part of a Node that a restart resets.
type replication struct {
	id, previousID string // previousID is "" unless the node was promoted
	hasBacklog     bool
	offset         int64
	replicas       []Replica
}

// SetReplicas sets the replicas that INFO lists. The first one ever gives the node a backlog, which does not expire.
// Unlike in Redis, it does not change the master_replid.
func (n *Node) SetReplicas(replicas ...Replica) {
	n.replication.replicas = replicas
	n.replication.hasBacklog = n.replication.hasBacklog || len(replicas) > 0
}

// Offset returns master_repl_offset. It counts the commands that may have written, where Redis counts bytes.
func (n *Node) Offset() int64 { return n.replication.offset }

// Promote gives the node a new master_replid in the same process, as when a replica becomes a master. The earlier one
// stays as master_replid2.
func (n *Node) Promote() {
	r := &n.replication
	r.id, r.previousID, r.hasBacklog = scripts.Hash(r.id), r.id, true
}

// Successor returns a replica of the node that has just been promoted. It has the same keys, but another run_id, and
// neither scripts nor replicas. It has started in the same second, so LASTSAVE does not tell the two apart.
func (n *Node) Successor() *Node {
	s := n.Clone()
	s.runID, s.cached, s.replication.replicas = scripts.Hash(n.runID), make(map[string]*program), nil
	s.Promote()
	return s
}

func (n *Node) replicationInfo() string {
	r := &n.replication
	var text strings.Builder
	fmt.Fprintf(&text, "# Replication\r\nrole:master\r\nconnected_slaves:%d\r\n", len(r.replicas)+n.Unlisted)
	for i, replica := range r.replicas {
		fmt.Fprintf(&text, "slave%d:ip=%s,port=%d,state=online,offset=%d,lag=%d\r\n",
			i, replica.IP, replica.Port, replica.Offset, seconds(replica.Lag))
	}
	const noID = "0000000000000000000000000000000000000000"
	active, offset := 0, int64(0)
	if r.hasBacklog {
		active, offset = 1, r.offset
	}
	fmt.Fprintf(&text, "master_replid:%s\r\nmaster_replid2:%s\r\nmaster_repl_offset:%d\r\nrepl_backlog_active:%d\r\n",
		r.id, cmp.Or(r.previousID, noID), offset, active)
	return text.String()
}

// pubSub has only NUMSUB, and counts only Sentinels.
func pubSub(n *Node, _ time.Duration, args []string) (any, error) {
	if len(args) != 2 || !strings.EqualFold(args[0], "numsub") || args[1] != HelloChannel {
		return nil, fmt.Errorf("twin: PUBSUB %q is not supported", args)
	}
	return []any{HelloChannel, int64(n.Sentinels)}, nil
}
