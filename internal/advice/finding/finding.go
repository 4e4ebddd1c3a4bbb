// Package finding lists the kinds of finding of Locker.Check, each with its id and its severity.
//
// Pipelines name an id to accept a risk, so an id never changes and is never removed. Two findings are of one kind only
// if a team that accepts one would accept the other. A test holds the list in docs/findings.md to this one.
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

// The kinds that are unsafe.
var (
	Eviction           = define(distlock.Unsafe, "eviction")
	NotAMaster         = define(distlock.Unsafe, "not-a-master")
	NoClusterClient    = define(distlock.Unsafe, "no-cluster-client")
	UnassignedSlots    = define(distlock.Unsafe, "unassigned-slots")
	SameServer         = define(distlock.Unsafe, "same-server")
	TooFewReplicas     = define(distlock.Unsafe, "too-few-replicas")
	LockRejected       = define(distlock.Unsafe, "lock-rejected")
	OldRedis           = define(distlock.Unsafe, "old-redis")
	DragonflyExpiryBug = define(distlock.Unsafe, "dragonfly-expiry-bug")
	SeveralMasters     = define(distlock.Unsafe, "several-masters")
)

// The kinds that are risky.
var (
	NoPersistence     = define(distlock.Risky, "no-persistence")
	FsyncEverySecond  = define(distlock.Risky, "fsync-everysec")
	NoFsync           = define(distlock.Risky, "no-fsync")
	NoFsyncInRewrites = define(distlock.Risky, "no-fsync-on-rewrite")
	RewriteBug        = define(distlock.Risky, "aof-rewrite-bug")
	NoRunID           = define(distlock.Risky, "no-run-id")
	InfoRefused       = define(distlock.Risky, "info-refused")
	LossesUnknown     = define(distlock.Risky, "losses-unknown")

	FailoverLosesLocks   = define(distlock.Risky, "failover-loses-locks")
	PartlyConfirmed      = define(distlock.Risky, "partly-confirmed")
	GuardWithoutMajority = define(distlock.Risky, "guard-without-majority")
	ReplicaDisconnected  = define(distlock.Risky, "replica-disconnected")
	ReplicaEviction      = define(distlock.Risky, "replica-eviction")
	ReplicaPriority      = define(distlock.Risky, "replica-priority")

	ServerClock   = define(distlock.Risky, "server-clock")
	ReplicaClock  = define(distlock.Risky, "replica-clock")
	ClusterClocks = define(distlock.Risky, "cluster-clocks")

	ServerUnreachable = define(distlock.Risky, "server-unreachable")
	ServerFails       = define(distlock.Risky, "server-fails")
	NodeUnreachable   = define(distlock.Risky, "node-unreachable")
	NodeFails         = define(distlock.Risky, "node-fails")
	NodeRestarted     = define(distlock.Risky, "node-restarted")
	NoMajority        = define(distlock.Risky, "no-majority")
	NoConfirmation    = define(distlock.Risky, "no-confirmation")
	LockVanishes      = define(distlock.Risky, "lock-vanishes")
	CommandUnanswered = define(distlock.Risky, "command-unanswered")
	MastersUnknown    = define(distlock.Risky, "masters-unknown")
	MemoryNearlyFull  = define(distlock.Risky, "memory-nearly-full")
	GuardTooLong      = define(distlock.Risky, "guard-too-long")
	GuardedSlotMoves  = define(distlock.Risky, "guarded-slot-moves")

	SlowRoundTrip    = define(distlock.Risky, "slow-round-trip")
	SentinelTimeouts = define(distlock.Risky, "sentinel-timeouts")
	UnknownClient    = define(distlock.Risky, "unknown-client")

	GarnetScripts        = define(distlock.Risky, "garnet-scripts")
	EventuallyConsistent = define(distlock.Risky, "eventually-consistent")
	ServiceEvicts        = define(distlock.Risky, "service-evicts")
)

// The kinds that are advice.
var (
	RestartRepeatsJobs  = define(distlock.Advice, "restart-repeats-jobs")
	FailoverRepeatsJobs = define(distlock.Advice, "failover-repeats-jobs")
	ReplicaPersistence  = define(distlock.Advice, "replica-persistence")
	NoSpareReplica      = define(distlock.Advice, "no-spare-replica")
	GuardPause          = define(distlock.Advice, "guard-pause")
	EvenQuorum          = define(distlock.Advice, "even-quorum")
	NoReadTimeout       = define(distlock.Advice, "no-read-timeout")
	NoNotifications     = define(distlock.Advice, "no-notifications")
	NoSharedLeases      = define(distlock.Advice, "no-shared-leases")
	NoList              = define(distlock.Advice, "no-list")
	LimitedRecovery     = define(distlock.Advice, "limited-recovery")
	ReadersOverwritten  = define(distlock.Advice, "readers-overwritten")
	UnreliableWait      = define(distlock.Advice, "unreliable-wait")

	SettingsUnknown     = define(distlock.Advice, "settings-unknown")
	FsyncUnknown        = define(distlock.Advice, "fsync-unknown")
	ClockUnknown        = define(distlock.Advice, "clock-unknown")
	ReplicaUnknown      = define(distlock.Advice, "replica-unknown")
	ReplicaFsyncUnknown = define(distlock.Advice, "replica-fsync-unknown")
	ServersUnchecked    = define(distlock.Advice, "servers-unchecked")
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
