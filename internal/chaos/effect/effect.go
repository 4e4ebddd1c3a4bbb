// Package effect keeps track of which fault is in effect on a node or a client. A fault can end
// before it is healed: another one replaces it, it has used up its count, or the whole cluster is
// healed. The history has to show that end, and the late healing must not end a newer fault.
//
// A fault that would do nothing is recorded as failed, and is not counted. If it has failed
// halfway, its record has the nodes that it has changed, because it may excuse harm there. One
// effect outlasts its record: a connection that has lost data in a partition stays silent, because
// a stream cannot continue after a gap.
package effect

import (
	"strings"
	"sync"
)

// A Slot is a part of a target that one fault at a time can change.
type Slot string

// The slots.
const (
	Down      Slot = "down"
	Stopped   Slot = "stopped" // frozen or paused
	Network   Slot = "network"
	Condition Slot = "condition"
	Rate      Slot = "rate"
)

const keySlot = "key "

// Key returns the slot of a key on a node.
func Key(name string) Slot { return Slot(keySlot + name) }

// A Claim is the hold of a fault on one slot.
type Claim struct {
	Fault string
	Nodes []string // all nodes of the fault, if it has several
	Ended func()   // is called once, and must not use the Board
}

// A Board has the slots of one target. The zero value is ready to use, and safe for concurrent use.
type Board struct {
	mu      sync.Mutex
	claims  map[Slot]*Claim
	healthy map[Slot]bool // as the target has last reported it
}

// Changed ends the claim on a slot, because the target has changed that slot.
func (b *Board) Changed(s Slot, isHealthy bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.endLocked(s)
	if b.healthy == nil {
		b.healthy = make(map[Slot]bool)
	}
	b.healthy[s] = isHealthy
}

// Take gives a slot to a fault that has just been injected. The claim ends at once if the target
// has become healthy meanwhile.
func (b *Board) Take(s Slot, c *Claim) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.endLocked(s)
	if b.claims == nil {
		b.claims = make(map[Slot]*Claim)
	}
	b.claims[s] = c
	if b.healthy[s] {
		b.endLocked(s)
	}
}

// Holder returns the claim on a slot, or nil.
func (b *Board) Holder(s Slot) *Claim {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.claims[s]
}

// End ends the claim on a slot, if there is one.
func (b *Board) End(s Slot) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.endLocked(s)
}

// EndKeys ends the claims on all keys.
func (b *Board) EndKeys() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for s := range b.claims {
		if strings.HasPrefix(string(s), keySlot) {
			b.endLocked(s)
		}
	}
}

func (b *Board) endLocked(s Slot) {
	if c := b.claims[s]; c != nil {
		delete(b.claims, s)
		c.Ended()
	}
}
