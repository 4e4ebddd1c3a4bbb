package node

import (
	"errors"
	"time"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/owner"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/transport"
)

// written is what an operation has left on the node.
type written struct {
	key     int // its index in the keys of the script; 0 is the lock
	value   string
	ttl     time.Duration // the key must last this long; 0 if the value alone proves the write
	minWait time.Duration // for the replicas, if the node timeout is shorter
}

func (n *Node) needsReplicas(reply Reply) bool {
	return n.minReplicas > 0 && reply.Outcome == backend.Granted
}

// confirm returns reply once enough replicas have w, and a failure otherwise.
//
// confirm.lua finds w and writes again, and WAIT follows on the same connection. Replicas apply
// writes in order, so those that confirm have w. That holds also if the operation was redirected,
// split or repeated without a write, and if the master has changed since.
func (x *Exchange) confirm(reply Reply, w written) Reply {
	if !x.node.needsReplicas(reply) {
		return reply
	}
	script := scripts.Confirm
	if owner.IsShared(w.value) {
		script = scripts.ExtendShare
	}
	switch res := x.step(script.EvalOn(x.keyForReplicas(w.key), w.value, millis(w.ttl)), x.replicas(w.minWait)); {
	case res.Err != nil:
		reply = x.failed(res.Err)
	case res.Value != int64(1):
		reply = Reply{Err: errors.New("the write was gone before replicas could confirm it: the master may have changed")}
	default:
		return reply
	}
	reply.MaySet = true
	return reply
}

// keyForReplicas returns the i-th key of the first step, for a step that waits for replicas.
func (x *Exchange) keyForReplicas(i int) string {
	if x.node.client.IsSharded() {
		return x.storedKey(i) // the client's hooks do not see this request
	}
	return x.first.Keys()[i]
}

// replicas returns how a step waits for replicas, which get at least minWait.
func (x *Exchange) replicas(minWait time.Duration) transport.Replicas {
	// Half of it is the two seconds that Config.MinReplicas promises.
	const maxMajorityTimeout = 4 * time.Second
	share := (min(x.call.majorityTimeout, maxMajorityTimeout) - x.call.waited) / 2 // replicas pause as masters do
	return transport.Replicas{Count: x.node.minReplicas, Within: max(x.call.timeout, minWait, share)}
}
