// Package quorum is the [backend.Store] for Redis. It sends each request to all nodes, turns their
// replies into one verdict, and cleans up after a failed attempt. Package single makes a quorum of
// one node, and package redlock a quorum of several. The package knows no script and no connection:
// package node has those.
//
// # The invariant
//
// A lease is valid only while a majority of the nodes has its token in the key. A node grants a key
// only if the key is free, and any two majorities share a node. So there is one holder at most, for
// as long as no node loses a key. Package recovery has the rules for nodes that may have lost one.
//
// # Rounds
//
// Every operation is built from rounds (round.go). A round sends one request to all nodes in
// parallel, and usually closes as soon as no further reply can change its verdict; the type round
// lists the exceptions. The requests to the other nodes go on, so a dead minority delays nobody, and
// a slow node still gets the key. A tally (tally.go) computes the verdict. With three nodes:
//
//	replies              acquire      extend       release
//	yes, yes, any        Agreed       Agreed       Agreed
//	no, no, any          Denied       Denied       Denied
//	yes, no, (down)      Denied       Unanswered   Agreed
//	yes, (down), (down)  Unanswered   Unanswered   Unanswered
//
// # Words
//
//   - A reply is all that a request to one node has returned (node.Reply). Callers get a summary of
//     it (backend.Vote), and the tally gets a ballot.
//   - A node has voted if it has said yes or no. The outcome Granted is a yes to any request, be it an
//     acquisition, an extension or a release, and Refused is a no. A node that abstains or fails has a
//     backend.Vote too, but has not voted.
//   - A node is silent if its latest request is overdue or got no answer.
//   - A holder is a caller that has the lock. An owner is the value of a key on one node, which may
//     also belong to a failed attempt.
//   - A token identifies an attempt and its lease. A fencing token is a number that orders the holders.
//
// # The life of a lease
//
// An acquisition (acquire.go) usually takes one round. It can take these further steps:
//
//  1. If nodes have restarted, some grants may not count, and some nodes may be asked again in spite
//     of their pause (recovery.go).
//  2. If the granting nodes have not all stored the same fencing token, a second round makes them
//     agree on one (fencing.go).
//  3. If the attempt has failed, its keys are deleted again (rollback.go).
//  4. If it has won on only some nodes, the key is copied to the others in the background, so that
//     the lease survives the failure of any minority (spreader.go).
//
// An extension, a release and a completion take one round each (lease.go). If a restart has taken the
// key, a restoration follows, and an extension or a completion is then repeated.
//
// # Setting a key again
//
// The key of an existing lease can be set on a node in two ways, with different justifications:
//
//   - A repair sets it on a node that lacks it, just after a majority has confirmed the lease. No
//     other holder can have a majority then. The repaired node does not count towards that majority,
//     so a lock that an operator has deleted on most nodes stays deleted. Spreading is a repair too.
//   - A restoration sets it on a node that has restarted or been promoted. It needs no majority that
//     still has the key, and is instead limited by [recovery.LeaseState].
//
// # Waiting
//
// Nodes notify a waiting process of a release, and wakeup.go merges their notifications into one
// wake-up. No safety depends on that, because a wake-up only leads to another attempt.
package quorum
