package backend

import "time"

// An Outcome is the answer of one node. Users see it as distlock.Outcome.
type Outcome uint8

// The outcomes. The zero value is the one that confirms nothing.
const (
	Unreachable Outcome = iota
	Granted
	Refused
	Abstained
)

// A Vote is the answer of one node. Users see it as distlock.Vote, which describes the fields.
type Vote struct {
	Node, Server, Owner string
	Outcome             Outcome
	Latency, Remaining  time.Duration
	Err, Warning        error
}

// A Verdict is the joint answer of all nodes of a [Store].
type Verdict uint8

// The verdicts. The zero value is the one that confirms nothing.
const (
	Unanswered Verdict = iota // no majority gave a usable answer
	Agreed                    // a majority did as requested
	Denied                    // a majority answered, and too few of them did as requested
	Rejected                  // a majority answered with an error that a retry cannot fix
)
