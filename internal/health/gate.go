package health

import (
	"container/list"
	"context"
	"math"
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

// Wait reports whether hasRoom has returned true before ctx has ended. Of the callers that wait, only the
// newest calls it. After the time patience, a caller stays only while the crowd does not grow. So a burst only
// takes longer, and lasting overload fails its surplus in time.
func (g *Gate) Wait(ctx context.Context, patience time.Duration, hasRoom func() bool) bool {
	turn := make(chan struct{}, 1)
	g.mu.Lock()
	place := g.waiting.PushFront(turn)
	g.mu.Unlock()
	defer g.leave(place)
	review, crowd := time.After(patience-targetDelay), math.MaxInt
	for ctx.Err() == nil {
		var poll <-chan time.Time
		if g.isNewest(place) {
			if hasRoom() {
				return true
			}
			poll = time.After(gatePoll)
		}
		select {
		case <-poll:
		case <-turn:
		case <-review:
			if g.Waiting() > crowd {
				return false
			}
			review, crowd = time.After(targetDelay), g.Waiting()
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
