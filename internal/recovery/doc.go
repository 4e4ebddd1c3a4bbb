// Package recovery has the rules that keep a lock with one holder after Redis has lost its key in a
// restart or a failover.
//
// The rules are pure functions: they read no clock, send nothing and change none of their
// arguments. Except for [Successes], the types that carry state are immutable, and their methods
// return the next state. Package monitor does the I/O for one node,
// package quorum applies the rules that compare nodes, and the root package acts for the holder.
// None of this runs with NoRecovery, RestartGuard or FailoverGuard.
//
// # The idea
//
// A server that restarts without its data would grant a lock that somebody still holds. Waiting
// until all such leases have expired would be safe, but each new Redis would then be useless for a
// TTL. Instead, a new server grants no lock for a short time, and the holders use that time to
// re-create their keys, as the clients of an NFS server reclaim their locks after a reboot.
//
// An [Epoch] is one run of a server process, or the part of that run since the server was promoted
// from replica to master. A restart or a promotion begins a new epoch. A DEL, a FLUSHALL and an
// eviction do not, so they lead to no restoration.
//
// A request is confirmed when a majority of the nodes has agreed to it; without a quorum, the one
// master is that majority. Each confirmed acquisition or extension gives the lease a term, which is
// the period for which the holder may rely on it. These are the mechanisms:
//
//   - The pause. A new epoch grants no lock for two seconds, or for four after a promotion. It still
//     refuses, extends and releases. The pause begins when the first process reaches the epoch. So
//     even a server that is 20 s old may pause, but not one whose restart is longer ago than the
//     [RiskPeriod]. See [History] and [Marker].
//   - The watch. A client whose Lockers have leases polls each server for its epoch twice a second.
//     See [WatchInterval] and [PollLimiter].
//   - The restoration. A holder sends this request to an epoch that began after the lease was last
//     confirmed. It re-creates the key if the epoch has lost it, and otherwise only extends it. A
//     renewal that is due anyway does that in the same request. See [LeaseState].
//   - Discounting. On a quorum, a restarted node that may have lost the lock does not count towards a
//     majority unless all nodes grant. This needs no action of the holder. See [Discounted], and
//     [Exempt] for the nodes of a quorum that need no pause.
//   - Stale-master detection. A master outside a quorum that still answers, but seems to have been
//     replaced by its replica, no longer grants or extends leases. If its address has moved to the
//     successor, the client follows. See [StaleDetector].
//   - The sighting. A waiter that has seen a holder sits out its lease if the server loses the key,
//     even in a flush. See [Sighting].
//   - Known successes. A Locker does not repeat a job of Once whose record a new epoch has lost. See
//     [Successes].
//
// The first three work together. Their invariant is that a holder who reaches the new epoch before
// the pause ends has its key back before anybody else can be granted the lock.
//
// # An example
//
// Process A holds a lock with a TTL of 30 s, and last renewed it at 95 s. The server crashes at
// 100 s, and starts again without data at 100.2 s.
//
//	100.3 s  Process B asks for the lock. The server has just started, so B waits for two seconds.
//	100.5 s  The watch of A finds the new epoch. The epoch began after 95 s, so A restores its
//	         key, for about the 24.5 s that the key had left.
//	102.3 s  B asks again, and is refused.
//
// # Limits
//
// The recovery depends on the holder. If A is partitioned from the server until 104 s, B gets the
// lock at 102.3 s, and there are two holders until A is back. The server then shows a later holder,
// so A restores nothing, and its lease ends. That needs a B which was not waiting before the crash,
// and only RestartGuard and FailoverGuard prevent it.
//
// A server that restarts empty has also forgotten what was deleted. If a key was deleted before the
// restart, and its holder has not noticed yet, the holder restores it. Only an append-only file
// prevents that: see [Epoch.HasKept].
//
// The recovery fails open. A server that does not answer INFO in a script is [Unsupported],
// and only the sighting works there.
//
// design/recovery.md has the costs, the rejected designs, and all known limits.
package recovery
