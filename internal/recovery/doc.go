// Package recovery decides how a lock keeps one owner when a restart or a failover has lost it. Its functions are pure:
// they read no clock, send nothing and change none of their arguments. Package node gives them what the servers report.
//
// The life of one process of a server is an [Epoch], and a promotion begins another one. The recovery has five parts:
//
//   - The pause (history.go, promotion.go). A new epoch grants no lock for two seconds, or for four after a promotion.
//   - The watch (watch.go). A Locker with leases asks each server for its epoch twice a second.
//   - The restoration (lease.go). A holder puts its key back if the epoch began after the lease was last confirmed.
//   - The doubt (quorum.go). On a quorum, a node that may have lost the lock cannot complete a majority.
//   - The standing (standing.go, sentinels.go). A master that shows signs of having been replaced no longer counts.
//
// For example, process A holds a lock with a TTL of 30 s, which it has last renewed at 95 s. The server crashes at 100 s,
// and starts again without data at 100.2 s:
//
//	100.3 s  Process B asks for the lock. The server is 0.3 s old by its own count, so B sleeps for two seconds.
//	100.5 s  The watch of A finds the new epoch. That began after 95 s, so A puts its key back, for the remaining 24.5 s.
//	102.3 s  B asks again, and is refused.
//
// If A is cut off until 104 s, B gets the lock at 102.3 s, and both work until A is back. The server then shows a later
// owner, so A restores nothing, and its lease ends. Only a guard prevents that overlap. design/recovery.md has the reasons.
package recovery
