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
// parallel, and closes as soon as no further reply can change its verdict. The requests to the other
// nodes go on, so a dead minority delays nobody, and a slow node still gets the key. A tally
// (tally.go) computes the verdict. With three nodes:
//
//	replies                  acquire      extend       release
//	yes, yes, any            Agreed       Agreed       Agreed
//	no, no, any              Denied       Denied       Denied
//	yes, no, no answer       Denied       Unanswered   Agreed
//	yes, no answer twice     Unanswered   Unanswered   Unanswered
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
// An extension, a release and a completion take one round each (lease.go).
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
