package quorum

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/node"
)

const (
	// firstTryDelay is the least time from the acquisition to the first try. By then, the attempts that
	// have lost have rolled back, even if they waited for a distant node. A lease that is released
	// sooner costs no request.
	firstTryDelay = 200 * time.Millisecond

	// replyWait replaces firstTryDelay while the node has not answered the acquisition. A node that is
	// only slow will most likely grant it, and then needs no try.
	replyWait = 500 * time.Millisecond

	retryDelay      = 200 * time.Millisecond // the least time between two tries for one lease
	spreadInterval  = 200 * time.Millisecond // between two batches
	failingInterval = 500 * time.Millisecond // between two batches while the node fails

	// ageDivisor spaces the tries while another key is in the way: the delay is retryDelay plus the
	// age of the lease divided by ageDivisor, so 1.2 s for a lease that is 8 s old. A constant delay
	// could keep step with a waiter that polls, and whose attempts each take the node for a moment.
	ageDivisor = 8

	spreadBatch = 64      // the most leases that one batch tries
	maxGaps     = 1 << 14 // for one node; any further lease reaches the node only with a renewal
)

// A spreader gives new leases to one node of a quorum that has not granted them.
//
// A lease that has only a bare majority depends on each of its nodes. If one of them fails, no
// renewal succeeds. If one loses the key, a second holder can get a majority. The winner of a
// contested attempt is in that position, and so is a lease that was granted while a node was down.
// For example, the nodes A and B grant a lock, while another caller's attempt has C:
//
//	  0 ms  C refuses, so the spreader of C notes a gap. The other attempt rolls back a moment later.
//	200 ms  The spreader asks C, which has no key now. A and B then confirm the lease, and only after
//	        that the spreader sets the key on C.
//
// As in any repair, the key is set only after a majority has confirmed the lease without this node.
// Otherwise a lock that an operator has deleted would come back. The first request goes only to C, so
// a node that is dead or taken causes no requests to the other nodes.
//
// The spreader works in batches, one at a time, which limits the load on all nodes. It keeps trying
// until the node has the key, the lease ends or is denied, or the Store is closed.
//
// Its requests rank as early renewals, so they do not delay calls and renewals on a busy server.
// Detach does not stop it.
type spreader struct {
	store *Store
	index int // of the node

	mu       sync.Mutex     // may be locked while the mutex of a round is held, but not the reverse
	gaps     map[string]gap // by token
	isActive bool           // a batch is running, or the timer for one is set
}

// A gap is a lease that the spreader's node may lack.
type gap struct {
	token  string
	holder backend.Holder
	since  clock.Instant // when the lease began to spread
	due    clock.Instant // of the next try
}

// Spread implements [backend.Spreadable]. It notes a gap for each node that has not granted the lease yet.
// A round nearly always closes before its last replies, so most gaps are removed a moment later by
// noteLateReply, and cost no request.
func (rd *round) Spread(token string, holder backend.Holder) {
	rd.mu.Lock()
	defer rd.mu.Unlock()
	rd.spreadToken = token
	now := clock.Now()
	for i, hasGranted := range rd.hasGranted {
		g := gap{token: token, holder: holder, since: now, due: now.Add(firstTryDelay)}
		if !rd.hasReplied[i] {
			g.due = now.Add(replyWait)
		}
		if !hasGranted {
			rd.spreaders[i].add(g)
		}
	}
}

// asSpreadable returns the round that has won a lease as the Spreadable for the result. It returns
// nil for a lone node, which has nowhere to spread to.
func (rd *round) asSpreadable() backend.Spreadable {
	if len(rd.nodes) == 1 {
		return nil
	}
	return rd
}

// add notes g if there is room, and starts the batches unless they are running.
func (sp *spreader) add(g gap) {
	sp.mu.Lock()
	defer sp.mu.Unlock()
	if len(sp.gaps) < maxGaps {
		sp.gaps[g.token] = g
	}
	if !sp.isActive {
		sp.isActive = true
		time.AfterFunc(spreadInterval, func() { sp.runBatch(spreadBatch) })
	}
}

// noteLateReply is called if the node answers the request that has won the lease of token only after
// Spread has noted the gap.
func (sp *spreader) noteLateReply(token string, hasGranted bool) {
	if hasGranted {
		sp.forget(token)
	} else {
		sp.reschedule(token, firstTryDelay)
	}
}

// forget removes the gap of token, if there is one.
func (sp *spreader) forget(token string) {
	sp.mu.Lock()
	defer sp.mu.Unlock()
	delete(sp.gaps, token)
}

// reschedule makes the next try for token due after delay, unless its gap has been removed.
func (sp *spreader) reschedule(token string, delay time.Duration) {
	sp.mu.Lock()
	defer sp.mu.Unlock()
	if g, has := sp.gaps[token]; has {
		g.due = clock.Now().Add(delay)
		sp.gaps[token] = g
	}
}

// stopSpreading removes the gaps of a lease that is being released or completed. The next batch would
// remove them too. But while a node is dead, every lease has a gap there, and short leases could
// reach maxGaps between two batches.
func (s *Store) stopSpreading(token string) {
	for _, sp := range s.spreaders {
		sp.forget(token)
	}
}

// runBatch tries to fill up to limit gaps in parallel. It then sets the timer for the next batch,
// unless there were no gaps at all.
func (sp *spreader) runBatch(limit int) {
	batch, isDone := sp.takeDue(limit)
	if isDone {
		return
	}
	outcomes := make([]backend.Outcome, len(batch))
	var tries sync.WaitGroup
	for i, g := range batch {
		tries.Go(func() {
			outcomes[i] = sp.fill(g.holder)
			switch outcomes[i] {
			case backend.Granted:
				sp.forget(g.token)
			case backend.Refused:
				sp.reschedule(g.token, retryDelay+clock.Since(g.since)/ageDivisor)
			default:
				sp.reschedule(g.token, retryDelay)
			}
		})
	}
	tries.Wait()
	delay, isFull := spreadInterval, len(batch) == limit
	switch {
	case slices.Contains(outcomes, backend.Granted) && isFull: // The node works, and more gaps may be due.
		delay, limit = 0, spreadBatch
	case slices.Contains(outcomes, backend.Granted), slices.Contains(outcomes, backend.Refused):
		limit = spreadBatch
	case len(batch) > 0:
		// The node fails or abstains. Try only one lease at a time until that is over, or the requests
		// to a dead node would grow with the number of leases.
		delay, limit = failingInterval, 1
	}
	time.AfterFunc(delay, func() { sp.runBatch(limit) })
}

// takeDue removes the gaps of leases that have ended, and returns up to limit gaps that are due, the
// earliest first. Those stay in sp.gaps. If isDone is true, no gap is left, and the batches stop until
// the next add.
func (sp *spreader) takeDue(limit int) (due []gap, isDone bool) {
	sp.mu.Lock()
	defer sp.mu.Unlock()
	now, isClosed := clock.Now(), sp.store.open.Err() != nil
	for token, g := range sp.gaps {
		if isClosed || !g.holder.IsKept() {
			delete(sp.gaps, token)
		} else if !now.Before(g.due) {
			due = append(due, g)
		}
	}
	slices.SortFunc(due, func(a, b gap) int { return cmp.Or(cmp.Compare(a.due, b.due), cmp.Compare(a.token, b.token)) })
	sp.isActive = len(sp.gaps) > 0
	return due[:min(len(due), limit)], !sp.isActive
}

// fill makes one try to give the lease of holder to the node. The result is the outcome of the whole
// try. Granted means that the node has the key now. Refused means that the node works but must not
// get the key, because it has another one or because no majority has confirmed the lease. Any other
// outcome means that the node fails or abstains.
func (sp *spreader) fill(holder backend.Holder) backend.Outcome {
	s, n := sp.store, sp.store.nodes[sp.index]
	ctx, req := holder.Extension()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.open, cancel)()

	check := node.Extend(&req) // It does not lengthen the lease, and only shows who has the key.
	reply := n.Do(ctx, check)
	if !reply.Absent {
		return reply.Outcome
	}
	confirmation := s.newRound(req.Key, nil, onLease)
	confirmation.add(sp.index, reply)
	switch confirmation.askEach(ctx, same(check)) {
	case backend.Agreed:
		return n.AwaitRepair(ctx, repairOf(&req)).Outcome
	case backend.Denied:
		// The lease has ended or is lost. Its holder finds that out at its next extension or restoration.
		sp.forget(req.Token)
	}
	return backend.Refused
}
