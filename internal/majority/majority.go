// Package majority says what a majority of nodes is, for package redlock, Locker.Check and the
// command alike.
package majority

import "github.com/lilith/distlock"

// Of returns the size of the smallest majority of n nodes. Any two majorities share a node.
func Of(n int) int { return n/2 + 1 }

// Verdict returns what the votes of all nodes say about a key: Agreed if a majority has granted,
// Denied if a majority has granted or refused, and otherwise Unanswered. It is for the command,
// which waits for all nodes. Package redlock decides before all have answered.
func Verdict(votes []distlock.Vote) distlock.Verdict {
	granted, refused := 0, 0
	for _, v := range votes {
		switch v.Outcome {
		case distlock.Granted:
			granted++
		case distlock.Refused:
			refused++
		}
	}
	switch quorum := Of(len(votes)); {
	case granted >= quorum:
		return distlock.Agreed
	case granted+refused >= quorum:
		return distlock.Denied
	default:
		return distlock.Unanswered
	}
}
