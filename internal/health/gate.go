package health

import (
	"container/list"
	"context"
	"sync"
	"time"
)

// A Gate holds back new attempts while a server is overloaded. The zero value is empty.
//
// The newest attempt goes first. In the order of arrival, each would get its turn just when its caller's
// time is over.
type Gate struct {
	mu      sync.Mutex
	waiting list.List // of chan struct{}, newest first
}

// gatePoll is how often the newest attempt looks for room. It is short beside targetDelay.
const gatePoll = 2 * time.Millisecond

// Waiting returns how many attempts are waiting.
func (g *Gate) Waiting() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.waiting.Len()
}

// Wait reports whether the attempt may be sent, before ctx has ended. holds applies a rule to the servers.
//
// The newest caller waits for room. Newer attempts could pass the others for ever, so each caller reviews its
// place at intervals. It goes ahead if the servers can serve the whole crowd in time, as with a burst or a pool of
// workers. Unless its deadline is near, it first makes sure that the crowd has stopped growing.
func (g *Gate) Wait(ctx context.Context, d Demand, patience time.Duration, holds func(Rule) bool) bool {
	turn := make(chan struct{}, 1)
	g.mu.Lock()
	place := g.waiting.PushFront(turn)
	g.mu.Unlock()
	defer g.leave(place)
	crowd, review := g.Waiting(), time.Tick(max(d.moment(), gatePoll))
	for ctx.Err() == nil {
		var poll <-chan time.Time
		if g.isNewest(place) {
			if !holds(ShouldDelay) {
				return true
			}
			poll = time.After(gatePoll)
		}
		select {
		case <-poll:
		case <-turn:
		case <-review:
			before := crowd
			crowd = g.Waiting()
			isGrowing, isUrgent := crowd > before, d.TimeLeft < patience
			if (!isGrowing || isUrgent) && !holds(ShouldRefuse) {
				return true
			}
		case <-ctx.Done():
		}
	}
	return false
}

func (g *Gate) isNewest(place *list.Element) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.waiting.Front() == place
}

// leave removes a caller, and wakes the newest of the others.
func (g *Gate) leave(place *list.Element) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.waiting.Remove(place); g.waiting.Len() > 0 {
		select {
		case g.waiting.Front().Value.(chan struct{}) <- struct{}{}:
		default:
		}
	}
}
