// Package finding lists the kinds of finding of Locker.Check, each with its id and its severity.
//
// Pipelines name an id to accept a risk, so an id never changes and is never removed. Two findings are of one kind only
// if a team that accepts one would accept the other. A test holds the list in docs/command.md to this one.
package finding

import (
	"slices"

	"github.com/lilith/distlock"
)

// A Kind is a kind of finding.
type Kind struct {
	ID       string
	Severity distlock.Severity
}

// The kinds that are unsafe: two processes can hold one lock even without a restart or a failover, or a
// setting prevents locking.
var (
	// Eviction means that the master has a maxmemory above 0, and a maxmemory-policy other than
	// noeviction.
	Eviction = define(distlock.Unsafe, "eviction")
	// NotAMaster means that the address is that of a replica.
	NotAMaster = define(distlock.Unsafe, "not-a-master")
	// NoClusterClient means that the server belongs to a Cluster, but the client is for one server.
	NoClusterClient = define(distlock.Unsafe, "no-cluster-client")
	// UnassignedSlots means that some slots of a Cluster have no master.
	UnassignedSlots = define(distlock.Unsafe, "unassigned-slots")
	// SameServer means that two nodes of a quorum are the same server.
	SameServer = define(distlock.Unsafe, "same-server")
	// TooFewReplicas means that the master has fewer replicas than MinReplicas.
	TooFewReplicas = define(distlock.Unsafe, "too-few-replicas")
	// LockRejected means that a server rejects the trial lock, for example for a wrong password or a
	// missing permission.
	LockRejected = define(distlock.Unsafe, "lock-rejected")
	// OldRedis means that the server is older than Redis 5.
	OldRedis = define(distlock.Unsafe, "old-redis")
	// DragonflyExpiryBug means that the server is Dragonfly 1.11.0, which never lets a renewed lock
	// expire.
	DragonflyExpiryBug = define(distlock.Unsafe, "dragonfly-expiry-bug")
	// SeveralMasters means that the server is an Active-Active database, or an active replica of KeyDB.
	SeveralMasters = define(distlock.Unsafe, "several-masters")
)

// The kinds that are risky: one more event can give a lock two holders, or locks fail now or soon may.
// Lock recovery makes a restart or a failover less dangerous, but not safe, so it changes no severity.
var (
	// NoPersistence means that appendonly is no, so a restart loses locks.
	NoPersistence = define(distlock.Risky, "no-persistence")
	// FsyncEverySecond means that appendfsync is everysec, so a crash loses the latest locks.
	FsyncEverySecond = define(distlock.Risky, "fsync-everysec")
	// NoFsync means that a crash can lose the locks of many seconds. Either appendfsync is no, or it is
	// everysec and no-appendfsync-on-rewrite is yes.
	NoFsync = define(distlock.Risky, "no-fsync")
	// NoFsyncInRewrites means that no-appendfsync-on-rewrite is yes, so a crash during a rewrite loses
	// locks.
	NoFsyncInRewrites = define(distlock.Risky, "no-fsync-on-rewrite")
	// RewriteBug means that the server is Redis 7.0.0 to 7.0.4, which can lose locks in a crash during a
	// rewrite.
	RewriteBug = define(distlock.Risky, "aof-rewrite-bug")
	// NoRunID means that the server has no run_id, so RestartGuard cannot notice its restart.
	NoRunID = define(distlock.Risky, "no-run-id")
	// InfoRefused means that INFO is refused, so the server may evict or lose locks unnoticed. The
	// finding's text says whether lock recovery is off too.
	InfoRefused = define(distlock.Risky, "info-refused")
	// LossesUnknown means that INFO hides the eviction policy, or whether the server has an append-only
	// file.
	LossesUnknown = define(distlock.Risky, "losses-unknown")

	// FailoverLosesLocks means that no replica has to confirm a lock, so a failover can lose it.
	FailoverLosesLocks = define(distlock.Risky, "failover-loses-locks")
	// PartlyConfirmed means that only some replicas have to confirm a lock, and FailoverGuard is not set.
	PartlyConfirmed = define(distlock.Risky, "partly-confirmed")
	// GuardWithoutMajority means that MinReplicas is too low for FailoverGuard, which needs at least half
	// of the replicas to confirm a lock.
	GuardWithoutMajority = define(distlock.Risky, "guard-without-majority")
	// ReplicaDisconnected means that no replica is connected, but one could still be promoted.
	ReplicaDisconnected = define(distlock.Risky, "replica-disconnected")
	// ReplicaEviction means that a replica would evict locks once it is the master.
	ReplicaEviction = define(distlock.Risky, "replica-eviction")
	// ReplicaPriority means that a server's replica-priority lets Sentinel return to a former master in
	// spite of FailoverGuard.
	ReplicaPriority = define(distlock.Risky, "replica-priority")

	// ServerClock means that a server's clock differs from this machine's by more than a second.
	ServerClock = define(distlock.Risky, "server-clock")
	// ReplicaClock means that the clocks of a master and its replica differ.
	ReplicaClock = define(distlock.Risky, "replica-clock")
	// ClusterClocks means that the clocks of two masters of a Cluster differ.
	ClusterClocks = define(distlock.Risky, "cluster-clocks")

	// ServerUnreachable means that a server is down, hangs or accepts no connection. A quorum has
	// NodeUnreachable instead.
	ServerUnreachable = define(distlock.Risky, "server-unreachable")
	// ServerFails means that a server answers with a transient error, such as OOM or LOADING. A quorum has
	// NodeFails instead.
	ServerFails = define(distlock.Risky, "server-fails")
	// NodeUnreachable means that a node of a quorum is unreachable, but a majority works.
	NodeUnreachable = define(distlock.Risky, "node-unreachable")
	// NodeFails means that a node of a quorum answers with a transient error, but a majority works.
	NodeFails = define(distlock.Risky, "node-fails")
	// NodeRestarted means that a node of a quorum has restarted, and its vote does not count yet because
	// of lock recovery or a guard. No other node may be stopped meanwhile.
	NodeRestarted = define(distlock.Risky, "node-restarted")
	// NoMajority means that so many nodes of a quorum fail, or do not count yet, that no lock is granted.
	NoMajority = define(distlock.Risky, "no-majority")
	// NoConfirmation means that fewer than MinReplicas replicas have confirmed the trial lock.
	NoConfirmation = define(distlock.Risky, "no-confirmation")
	// LockVanishes means that the trial lock was lost at once.
	LockVanishes = define(distlock.Risky, "lock-vanishes")
	// CommandUnanswered means that a server has stopped answering during the check, or answers INFO with a
	// transient error.
	CommandUnanswered = define(distlock.Risky, "command-unanswered")
	// MastersUnknown means that the masters of a Cluster cannot be listed.
	MastersUnknown = define(distlock.Risky, "masters-unknown")
	// MemoryNearlyFull means that a server uses 90% of its maxmemory or more.
	MemoryNearlyFull = define(distlock.Risky, "memory-nearly-full")
	// GuardTooLong means that another process has stored a longer FailoverGuard, which delays new locks.
	GuardTooLong = define(distlock.Risky, "guard-too-long")
	// GuardedSlotMoves means that a Cluster is moving the slot of a prefix that has a FailoverGuard.
	GuardedSlotMoves = define(distlock.Risky, "guarded-slot-moves")

	// SlowRoundTrip means that a round trip takes too much of the node timeout.
	SlowRoundTrip = define(distlock.Risky, "slow-round-trip")
	// SentinelTimeouts means that with the client's timeouts, one hung Sentinel can stop locks for a long
	// time.
	SentinelTimeouts = define(distlock.Risky, "sentinel-timeouts")
	// UnknownClient means that the library cannot find the go-redis client inside the program's wrapper.
	UnknownClient = define(distlock.Risky, "unknown-client")

	// GarnetScripts means that the server is Garnet, whose scripts are atomic only with
	// LuaTransactionMode.
	GarnetScripts = define(distlock.Risky, "garnet-scripts")
	// EventuallyConsistent means that the service is Upstash, where a lock can have two holders.
	EventuallyConsistent = define(distlock.Risky, "eventually-consistent")
	// ServiceEvicts means that the service is ElastiCache Serverless, whose eviction cannot be turned off.
	ServiceEvicts = define(distlock.Risky, "service-evicts")
)

// The kinds that are advice: locks work, with a lesser problem.
var (
	// RestartRepeatsJobs means that a guard protects locks from a restart, but not the completion records
	// of Once.
	RestartRepeatsJobs = define(distlock.Advice, "restart-repeats-jobs")
	// FailoverRepeatsJobs means that FailoverGuard protects locks from a failover, but not the completion
	// records of Once.
	FailoverRepeatsJobs = define(distlock.Advice, "failover-repeats-jobs")
	// ReplicaPersistence means that a replica would lose more in a restart than its master.
	ReplicaPersistence = define(distlock.Advice, "replica-persistence")
	// NoSpareReplica means that locks with a FailoverGuard stop if one more server fails.
	NoSpareReplica = define(distlock.Advice, "no-spare-replica")
	// GuardPause means that FailoverGuard is delaying new locks right now.
	GuardPause = define(distlock.Advice, "guard-pause")
	// EvenQuorum means that a quorum with one node fewer would survive as many failures.
	EvenQuorum = define(distlock.Advice, "even-quorum")
	// NoReadTimeout means that the client has no read timeout, so it never closes a dead connection.
	NoReadTimeout = define(distlock.Advice, "no-read-timeout")
	// NoNotifications means that waiters cannot be notified of a release, so they have to poll.
	NoNotifications = define(distlock.Advice, "no-notifications")
	// NoSharedLeases means that a command that read locks need is refused.
	NoSharedLeases = define(distlock.Advice, "no-shared-leases")
	// NoList means that a command that List needs is refused.
	NoList = define(distlock.Advice, "no-list")
	// LimitedRecovery means that a command or a permission is refused that lock recovery needs after a
	// failover.
	LimitedRecovery = define(distlock.Advice, "limited-recovery")
	// ReadersOverwritten means that the server is Kvrocks or Garnet, where another library's SET NX
	// overwrites a read lock.
	ReadersOverwritten = define(distlock.Advice, "readers-overwritten")
	// UnreliableWait means that the server is Kvrocks, where MinReplicas makes some locks fail.
	UnreliableWait = define(distlock.Advice, "unreliable-wait")

	// SettingsUnknown means that INFO hides a setting other than those of LossesUnknown. The finding's
	// text says whether lock recovery is off too.
	SettingsUnknown = define(distlock.Advice, "settings-unknown")
	// FsyncUnknown means that the master's appendfsync cannot be read.
	FsyncUnknown = define(distlock.Advice, "fsync-unknown")
	// ClockUnknown means that the master's clock cannot be read.
	ClockUnknown = define(distlock.Advice, "clock-unknown")
	// ReplicaUnknown means that a replica cannot be read. That is normal on a managed service, so it is
	// not reported there.
	ReplicaUnknown = define(distlock.Advice, "replica-unknown")
	// ReplicaFsyncUnknown means that a replica's appendfsync cannot be read.
	ReplicaFsyncUnknown = define(distlock.Advice, "replica-fsync-unknown")
	// ServersUnchecked means that some servers were not checked, because the check found no key that
	// belongs to them.
	ServersUnchecked = define(distlock.Advice, "servers-unchecked")
)

var kinds []Kind

func define(severity distlock.Severity, id string) Kind {
	kinds = append(kinds, Kind{id, severity})
	return Kind{id, severity}
}

// Kinds returns all kinds, the worst first.
func Kinds() []Kind { return slices.Clone(kinds) }

// New returns a finding of the kind k, which names no node yet.
func (k Kind) New(problem, remedy string) *distlock.Finding {
	return &distlock.Finding{ID: k.ID, Severity: k.Severity, Problem: problem, Remedy: remedy}
}
