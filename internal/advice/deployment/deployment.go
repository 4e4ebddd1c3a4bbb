// Package deployment has the table of what each kind of Redis needs, so that a restart, a failover or an
// eviction loses neither a lock nor a success of Once. Locker.Check and the verdict of a chaos run read it,
// and tests hold the manual and real servers to it.
package deployment

import (
	"slices"

	"github.com/lilith/distlock/internal/advice/wording"
	"github.com/lilith/distlock/internal/majority"
)

// A Kind is a kind of deployment, named as in the manual.
type Kind string

// The kinds.
const (
	Single     Kind = "one Redis"
	Replicated Kind = "a master with replicas" // with or without Sentinel, and also as a node of a quorum
	Cluster    Kind = "a Cluster"              // or a Ring
	Quorum     Kind = "a quorum"               // of masters without replicas
)

// An Event can make a server lose keys.
type Event string

// The events.
const (
	Restart  Event = "a restart"
	Failover Event = "a failover"
	Eviction Event = "an eviction"
)

// Protections is a set of settings.
type Protections uint8

// The settings.
const (
	Persistence   Protections = 1 << iota // appendonly yes and appendfsync always
	Guard                                 // Config.RestartGuard
	Confirmation                          // Config.MinReplicas is the number of replicas
	NoEviction                            // maxmemory-policy noeviction, or no maxmemory
	FailoverGuard                         // Config.FailoverGuard, and Config.MinReplicas makes a majority
)

// A Row says what a deployment needs against an event.
type Row struct {
	Kind     Kind
	Event    Event
	Needs    Protections // keeps locks and successes
	ForLocks Protections // if not 0, it can replace Needs for locks, but not for successes
}

// Table has a row for each event that can happen to a deployment.
//
// A guard only waits until the leases that a node has lost are over, and a success lasts longer. The restart
// guard is of no use with replicas: a master that restarts empty empties them too, and one that is promoted then
// looks old to a new process.
var Table = []Row{
	{Single, Restart, Persistence, Guard},
	{Single, Eviction, NoEviction, 0},
	{Replicated, Restart, Persistence, FailoverGuard},
	{Replicated, Failover, Confirmation, FailoverGuard},
	{Replicated, Eviction, NoEviction, 0},
	{Cluster, Restart, Persistence, FailoverGuard},
	{Cluster, Failover, Confirmation, FailoverGuard},
	{Cluster, Eviction, NoEviction, 0},
	{Quorum, Restart, Persistence, Guard},
	{Quorum, Eviction, NoEviction, 0},
}

// A Server is what decides the kind of a master's deployment, and its need for confirmations.
type Server struct {
	Sharded, InQuorum, HasSentinels bool

	Replicas    int // that can be promoted
	MinReplicas int // of the Config

	HasFailoverGuard bool
}

// Kind returns the kind of deployment whose rows apply to the server.
func (s Server) Kind() Kind {
	switch {
	case s.Sharded:
		return Cluster
	case s.HasSentinels || s.Replicas > 0 || s.MinReplicas > 0:
		return Replicated
	case s.InQuorum:
		return Quorum
	}
	return Single
}

// Confirms returns what the confirmations of replicas achieve: Confirmation if each replica that can be promoted
// confirms each write, and FailoverGuard if that is set and a majority does.
func (s Server) Confirms() (has Protections) {
	if s.MinReplicas >= s.Replicas {
		has |= Confirmation
	}
	if s.HasFailoverGuard && s.MinReplicas >= majority.OfReplicas(s.Replicas) {
		has |= FailoverGuard
	}
	return has
}

// Against returns the row for an event. If the event cannot happen to k, the row needs nothing.
func (k Kind) Against(e Event) Row {
	if i := slices.IndexFunc(Table, func(r Row) bool { return r.Kind == k && r.Event == e }); i >= 0 {
		return Table[i]
	}
	return Row{Kind: k, Event: e}
}

// A Loss is what an event can lose. Each value includes those before it.
type Loss uint8

// The losses.
const (
	Nothing   Loss = iota
	Successes      // a job of Once can run again within its period
	Locks          // a lock can have two holders
)

func (l Loss) String() string { return [...]string{"nothing", "successes", "locks"}[l] }

// Loses returns what the event can lose in spite of the given settings.
func (r Row) Loses(has Protections) Loss {
	switch {
	case has&r.Needs == r.Needs:
		return Nothing
	case has&r.ForLocks != 0:
		return Successes
	}
	return Locks
}

// Values are the values that a remedy names, as they follow "set the setting to".
type Values struct{ Guard, Replicas string }

// Remedy returns what to set against the event, for a deployment that has the given settings. What suffices
// comes first. Without a value for the restart guard, it does not offer one.
func (r Row) Remedy(has Protections, v Values) wording.Message {
	where := map[Kind]string{Replicated: ", also on the replicas", Cluster: " on all servers"}[r.Kind]
	persist := SetPersistence + where
	switch {
	case r.Needs == NoEviction:
		return wording.Messagef("set maxmemory-policy to noeviction%s", where)
	case r.Needs == Confirmation:
		return wording.Messagef("set %s to %s", wording.MinReplicas, v.Replicas)
	case r.Kind == Replicated && has&FailoverGuard == 0:
		return wording.Messagef("%s: a restart guard does not replace that", persist)
	case r.ForLocks != Guard || has&Guard != 0 || v.Guard == "":
		return wording.Messagef("%s", persist)
	}
	return wording.Messagef("%s; or, for locks but not for %s, set %s to %s", persist, wording.Once, wording.RestartGuard, v.Guard)
}

// SetPersistence begins the remedy against a restart. A server that gets appendonly only from its file starts empty.
const SetPersistence = "set appendonly to yes and appendfsync to always " +
	"(with CONFIG SET first, or the next restart loses the data)"

// ThenLocksStop follows the remedy against a failover.
const ThenLocksStop = "; locks then stop while a replica is down"

// LimitHarm returns what the work can do about a second owner, with or without fencing tokens.
func LimitHarm(hasFencing bool) string {
	if hasFencing {
		return "check fencing tokens in the work"
	}
	return "make the work safe to run twice"
}

// InTheFile follows a remedy that changes a server's settings. Those of CONFIG SET end with its process.
const InTheFile = "Make that change in the server's configuration file or flags too"

// Elsewhere follows the word "if", after a remedy that a managed service may not let its users apply. limitHarm is a
// result of [LimitHarm].
func Elsewhere(limitHarm string) string {
	return "the service does not allow such a setting, " + limitHarm +
		", or keep the locks on another server or on a quorum of your own"
}
