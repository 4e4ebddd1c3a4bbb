// Package monitor finds out when the servers behind one node restart, are promoted, or are replaced
// by a replica. It does the I/O of lock recovery and keeps the state for each server. Package
// [recovery] has the rules that follow from that state, and explains the pause and the restoration.
// A Monitor knows no token and no vote: package node applies its findings to the replies.
//
// Each Locker has a Monitor for each node, and the Monitors of one go-redis client share their state
// (shared.go).
//
// # How a Monitor learns about a server
//
// An epoch is one run of a server process, or the part of that run since a promotion. A report is
// what a script reads about the epoch from INFO. Reports arrive in two ways:
//
//   - The script of each acquisition and each restoration carries an [EpochCheck] (epoch.go).
//     [Monitor.AddConditions] gives the script the conditions under which it may grant the lock, and
//     [Monitor.RecordReply] records the report that comes back.
//   - The watch polls each server on which a Locker holds a lease, twice a second (watch.go). A
//     holder may send nothing else for many seconds, and must not miss the pause of a new epoch.
//
// INFO is expensive, so a script usually makes no report. It only compares a fingerprint, which is
// the answer of LASTSAVE or the replication ID. Each new epoch changes the fingerprint.
//
// # The invariant
//
// The server itself checks the conditions, in the same script that grants the lock, and the
// conditions name an epoch only once its pause is over. So a Monitor that has not yet heard of a
// restart cannot cause an early grant. The new epoch has another fingerprint and another ID, and
// unless it is old enough to need no pause, it replies with a report instead of a grant. There are
// two deliberate exceptions: see [EpochCheck.Exempt] and [recovery.Unsupported].
//
// For example, process A holds a lock, and process B has used the same server, whose LASTSAVE is
// 1000. The server crashes at 100 s, and is back without data at 100.2 s:
//
//	100.3 s  B asks for the lock, with the fingerprint 1000. The server has another one, so the
//	         script makes a report, finds a run_id that the conditions do not name, and grants
//	         nothing. B's Monitor records a new epoch, whose pause ends at 102.3 s.
//	100.5 s  A's poll finds its connection closed, connects again, and gets a report too. A's
//	         Monitor passes the epoch to the lease, which restores its key.
//	102.3 s  B asks again. Its conditions now name the new run_id, so a free lock would be
//	         granted. But A has the key, and B is refused.
//
// B has also written a marker key at 100.3 s, because INFO does not show since when a server has been
// reachable. A process that comes later reads it, and so does not pause again (marker.go).
//
// # Failovers
//
// A failover needs two further kinds of I/O:
//
//   - The old master may still answer, and go on granting locks. The Monitor gives the
//     [recovery.StaleDetector] what that master knows about its replicas and its Cluster (stale.go),
//     and about its Sentinels (sentinels.go).
//   - A Cluster client may be slow to find the new master. While the old one does not answer, the
//     Monitor asks its replicas directly (successor.go).
package monitor
