// Package check judges a history: whether the library kept its invariants, whether a program's work
// was protected by its leases, and how much the history covers. All results depend on the records
// alone. design/chaos.md lists the invariants.
//
// # Excuses
//
// Two holders are no violation if faults could have caused them, although the fencing token must
// still stop the stale write. All of the following must hold (excuse.go):
//
//   - The faults came between the last confirmation of the first lease and the grant of the second.
//   - They took that very key, or all keys of a node, or moved a clock past the end of the lease. A
//     restart under a RestartGuard does not count. One under lock recovery does, because the
//     history does not show whether the holder could reach the node in time.
//   - They hit as many nodes as two majorities have in common, which is one node of an odd number,
//     and two of an even number.
//   - A majority may have lacked the first holder's key, as the recorded votes show. So one deleted
//     key excuses an overlap if the first holder had three nodes of five, but not if it had four.
//
// The check for a false ErrHeld is as narrow (refusal.go). Some other caller must have set the key
// recently enough for it to exist, and for a plain lock, on the very node that has refused. A
// node's vote on a release shows that a key is gone, but the clean-up of a failed attempt has no
// votes. So on a busy key, a node that refuses wrongly often goes unnoticed.
//
// # Times
//
// A run on real time compares the end of each lease with the expiry of its keys on a majority,
// which needs no allowance for late goroutines. The checks of other times allow 250 ms or more,
// except for the length of a new lease. The clocks of the nodes that a run starts are fast by up to
// 90 % of DriftFactor, which excuses nothing.
//
// Lock recovery lengthens the bound of a call (I8) only where a vote has given cause. The bound
// grows by a pause for each request that a node has answered with its pause, and by one restoration
// if a node has refused an extension or a release. An extension that was denied may be repeated, so
// its term (I7) counts from its end. Locks must be back after the faults (I9) one pause later than
// without lock recovery. That is the longer pause of a promotion, because Redis counts as promoted
// once the fault readonly has ended. Only embedded nodes with the default faults get the shorter
// one.
//
// # Coverage
//
// A fault is covered if an operation has met it (reached.go). That does not mean that the fault has
// changed the result, or even hit that very request. For example, a half-open connection spares a
// request that opens a new one. A run shows nothing about the pairs of fault and operation that it
// did not reach.
//
// The clients of a run use all nodes. For a user's program, a node counts if its address appears in
// the client's votes, or if its proxy has seen one of the client's tokens. A program's own fault
// whose target is no address counts for all nodes.
//
// Only the leases that were granted between the start of the first fault and the end of the last
// make a run conclusive. The others are checked, but show nothing about faults. In the counts, they
// are in "acquired" and not in "leases during faults".
package check
