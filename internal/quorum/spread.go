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

// This file spreads a new lease to the nodes that have not granted it. On a bare majority, a lease depends on each of its
// nodes: if one fails, no renewal succeeds, and if one loses the key, a second owner can get a majority.
//
// For example, the nodes A and B grant a lock, while a rival's attempt has C:
//
//	  0 ms  C refuses, so the lease enters the list of C. The rival gives C up a moment later.
//	200 ms  The holder asks C, which has no key now. A and B confirm the lease, and the holder then sets its key on C.
//
// The key is set only after a majority has confirmed the lease without that node, as in any repair. Otherwise a lock that an
// operator has deleted would come back. The first question goes only to C, so a node that is dead or taken causes no
// requests to the others.

const (
	// spreadInterval is the time between two rounds, and the least time before the first try. Rivals have freed their nodes by
	// then, also those that have waited for a distant node, and a shorter lease costs nothing.
	spreadInterval = 200 * time.Millisecond

	// failingInterval is that time while the node fails. It is also how long a node may take to answer the acquisition before
	// the lease counts as missing there.
	failingInterval = 500 * time.Millisecond

	// While another key is in the way, the delay between two tries grows by the lease's age divided by this. A constant delay
	// could keep step with a waiter that polls, and whose attempts take the free node for a moment.
	ageDivisor = 8

	spreadBatch = 64      // leases in one round
	maxGaps     = 1 << 14 // of one node; further leases reach it with their renewals
)

// A gap is a lease that one node may lack.
type gap struct {
	token  string
	holder backend.Holder
	since  clock.Instant // of the grant
	due    clock.Instant // of the next try
}

// A spreader fills the gaps of one node, in rounds. Only one round runs at a time, which bounds the load on all nodes.
type spreader struct {
	store *Store
	index int // of the node

	mu       sync.Mutex     // the mutex of an election may be held while this one is locked
	gaps     map[string]gap // by token
	hasRound bool           // one is running, or its timer is
}

// Spread implements [backend.Grant]. Nearly every verdict comes before the last replies, so most leases enter a list here and
// leave it a moment later, in noteLateReply.
func (e *election) Spread(token string, holder backend.Holder) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.spreadToken = token
	now := clock.Now()
	for i, hasGranted := range e.hasGranted {
		g := gap{token: token, holder: holder, since: now, due: now.Add(spreadInterval)}
		if !e.hasReplied[i] {
			g.due = now.Add(failingInterval)
		}
		if !hasGranted {
			e.spreaders[i].add(g)
		}
	}
}

// asGrant returns e, which the nodes have agreed to, for the result. A lone node has nothing to spread.
func (e *election) asGrant() backend.Grant {
	if len(e.nodes) == 1 {
		return nil
	}
	return e
}

func (sp *spreader) add(g gap) {
	sp.mu.Lock()
	defer sp.mu.Unlock()
	if len(sp.gaps) < maxGaps {
		sp.gaps[g.token] = g
	}
	if !sp.hasRound {
		sp.hasRound = true
		time.AfterFunc(spreadInterval, func() { sp.round(spreadBatch) })
	}
}

// noteLateReply is called when the node has answered the request that won the lease of token, after Spread.
func (sp *spreader) noteLateReply(token string, hasGranted bool) {
	if hasGranted {
		sp.forget(token)
	} else {
		sp.reschedule(token, spreadInterval)
	}
}

func (sp *spreader) forget(token string) {
	sp.mu.Lock()
	defer sp.mu.Unlock()
	delete(sp.gaps, token)
}

// reschedule sets the next try for token, unless its gap is gone.
func (sp *spreader) reschedule(token string, delay time.Duration) {
	sp.mu.Lock()
	defer sp.mu.Unlock()
	if g, has := sp.gaps[token]; has {
		g.due = clock.Now().Add(delay)
		sp.gaps[token] = g
	}
}

// stopSpreading is called for a lease that ends. A round would notice that too, but beside a dead node the lists would
// meanwhile fill up with short leases.
func (s *Store) stopSpreading(token string) {
	for _, sp := range s.spreaders {
		sp.forget(token)
	}
}

// round tries up to limit gaps at the same time, and sets the timer for the next round.
func (sp *spreader) round(limit int) {
	batch, isDone := sp.takeDue(limit)
	if isDone {
		return
	}
	outcomes := make([]backend.Outcome, len(batch))
	var tries sync.WaitGroup
	for i, g := range batch {
		tries.Go(func() {
			switch outcomes[i] = sp.fill(g.holder); outcomes[i] {
			case backend.Granted:
				sp.forget(g.token)
			case backend.Refused:
				sp.reschedule(g.token, spreadInterval+clock.Since(g.since)/ageDivisor)
			default:
				sp.reschedule(g.token, spreadInterval)
			}
		})
	}
	tries.Wait()
	delay, isFull := spreadInterval, len(batch) == limit
	switch {
	case slices.Contains(outcomes, backend.Granted) && isFull: // More gaps may be due.
		delay, limit = 0, spreadBatch
	case slices.Contains(outcomes, backend.Granted), slices.Contains(outcomes, backend.Refused):
		limit = spreadBatch
	case len(batch) > 0: // The node fails or abstains, so one lease finds out for all when that is over.
		delay, limit = failingInterval, 1
	}
	time.AfterFunc(delay, func() { sp.round(limit) })
}

// takeDue returns up to limit gaps that are due, the earliest first. If isDone is true, there are no gaps, and the rounds end.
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
	sp.hasRound = len(sp.gaps) > 0
	return due[:min(len(due), limit)], !sp.hasRound
}

// fill makes one try to give the lease of holder to the node. It returns Granted if the node has the key now, and Refused
// if the node is well, but has another key or the lease is not confirmed.
func (sp *spreader) fill(holder backend.Holder) backend.Outcome {
	s, n := sp.store, sp.store.nodes[sp.index]
	ctx, req := holder.Extension()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.open, cancel)()

	question := node.Extend(&req)
	reply := n.Do(ctx, question)
	if !reply.Absent {
		return reply.Outcome
	}
	confirmation := s.newElection(req.Key, nil, onLease)
	confirmation.add(sp.index, reply)
	switch confirmation.askEach(ctx, same(question)) {
	case backend.Agreed:
		return n.AwaitRepair(ctx, repairOf(&req)).Outcome
	case backend.Denied: // The lease has ended or is lost, which its next extension or restoration deals with.
		sp.forget(req.Token)
	}
	return backend.Refused
}
