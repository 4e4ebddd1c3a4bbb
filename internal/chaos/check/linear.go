package check

import (
	"sort"

	"github.com/anishathalye/porcupine"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/invariant"
)

// This file checks I3 by linearizability. It searches for an order of the operations on a
// fenced register that explains all results, where each operation takes effect at one moment
// between its call and its return. The search uses porcupine. It finds errors that checkStale does
// not: a read of a value that was not the last one written, and a refused write although no newer
// token had been shown.
//
// The search takes exponential time in the number of concurrent operations, and quadratic memory in
// the number of all. So the history of each key is cut into pieces at moments without an operation
// in progress. Operations cannot be reordered across a cut, so the history is linearizable if each
// piece is, starting from the state after the pieces before it. That state does not depend on the
// order:
//
//  - The newest token shown to the register is a maximum.
//  - The value is that of the last accepted write with the largest token. Accepted tokens never
//    decrease, and the operations of one owner do not overlap. Where they do, there is no cut.
//
// An operation of a killed client may have taken effect at any time after its call, or never. Once
// an operation with a larger token was accepted, the register refuses it. So it counts as returned
// at that time. Without such an operation it never returns, and there is no cut after it.

// Limits of the search of one piece. They bound size and steps, not time, so that the verdict does
// not depend on the machine.
const (
	maxPiece = 4096
	maxSteps = 200_000
)

// A fenceState is the state of a fenced register.
type fenceState struct {
	mark  int64
	owner string // owner of the newest token shown
	value int64
}

// step reports whether o may have its result in state s, and returns the next state.
func (s fenceState) step(o *history.Op) (bool, fenceState) {
	passes := o.Fencing > s.mark || o.Fencing == s.mark && o.Fencing > 0 && ownerOf(o) == s.owner
	switch {
	case o.Outcome == history.Stale:
		return !passes, s
	case o.Outcome == history.Done && (!passes || o.Kind == history.OpOpen && o.Value != s.value):
		return false, s
	case !passes: // outcome Unknown, and without effect
		return true, s
	}
	s.mark, s.owner = o.Fencing, ownerOf(o)
	if o.Kind == history.OpWrite {
		s.value = o.Value
	}
	return true, s
}

// checkOrders checks that the history of each permit of each key is linearizable.
func (c *checker) checkOrders() {
	if c.l.Unfenced {
		return
	}
	for _, k := range c.locks {
		if len(k.fenced) == 0 {
			continue
		}
		var state fenceState
		for _, piece := range cut(c.intervals(k)) {
			c.checkPiece(k.key, piece, state)
			for _, x := range piece {
				state = state.after(x.op)
			}
		}
	}
}

// after returns the state after the operation o. Call it for accepted operations in the order of
// their returns.
func (s fenceState) after(o *history.Op) fenceState {
	if o.Outcome == history.Done && o.Fencing >= s.mark {
		s.mark, s.owner, s.value = o.Fencing, ownerOf(o), o.Value
	}
	return s
}

// checkPiece reports the first operation that makes the piece not linearizable.
func (c *checker) checkPiece(key string, piece []interval, from fenceState) {
	if len(piece) > maxPiece {
		c.found.Undecided += len(piece)
		return
	}
	ok, decided := linearizable(piece, from, never)
	if ok {
		return
	}
	if !decided {
		c.found.Undecided += len(piece)
		return
	}
	first := sort.Search(len(piece), func(i int) bool {
		ok, decided := linearizable(piece, from, piece[i].ret)
		return decided && !ok
	})
	o := piece[min(first, len(piece)-1)].op
	c.violated(invariant.NoStaleWrite, key, o.End, []*history.Op{o},
		"the operations on the fenced resource %s are not linearizable: no order explains the %s of %s that ended at %v with token %d, value %d and outcome %s",
		key, o.Kind, actorName(o), formatTime(o.End), o.Fencing, o.Value, o.Outcome)
}

// linearizable reports whether an order explains the results of all operations that had returned at
// time by, and whether maxSteps sufficed to decide it.
func linearizable(piece []interval, from fenceState, by int64) (ok, decided bool) {
	var ops []porcupine.Operation
	for _, x := range piece {
		switch {
		case x.call > by:
			continue
		case x.ret > by && x.op.Outcome == history.Stale:
			continue // it may have taken effect later
		case x.ret > by && x.op.Outcome == history.Done:
			pending := *x.op
			pending.Outcome = history.Unknown
			x.op, x.ret = &pending, never
		}
		ops = append(ops, porcupine.Operation{Input: x.op, Call: x.call, Return: x.ret})
	}
	steps := 0
	model := porcupine.Model{
		Init: func() any { return from },
		Step: func(state, input, _ any) (bool, any) {
			if steps++; steps > maxSteps {
				return false, state // ends the search
			}
			s, _ := state.(fenceState)
			o, _ := input.(*history.Op)
			ok, next := s.step(o)
			return ok, next
		},
	}
	ok = porcupine.CheckOperations(model, ops)
	return ok, ok || steps <= maxSteps
}
