package report

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/advice/deployment"
	"github.com/lilith/distlock/internal/chaos/phrase"
	"github.com/lilith/distlock/internal/majority"
	"github.com/lilith/distlock/internal/recovery"
)

// An answer tells the owner of one deployment whether it is safe, and what to set. It follows
// [deployment.Table], as Locker.Check does. Its texts are printable.
type answer struct {
	Deployment string
	Verdict    string
	Class      Outcome // CSS class
	ToDo       []string

	kind     deployment.Kind
	unsafeIn []string               // the events that are known to lose locks
	restart  deployment.Loss        // what a restart loses, or may lose
	failover deployment.Loss        // what a failover loses
	has      deployment.Protections // those of deployment.Server.Confirms
}

const (
	replicated    = "a master with replicas, or a Cluster"
	anyDeployment = "any deployment"

	failover           = "failover" // scenarios
	restartWithoutData = "restart-without-data"
)

// answers returns an answer for each kind of deployment, the smallest first, and one for what concerns all.
func (r *Report) answers() []answer {
	if len(r.Scenarios)+r.count("acquired") == 0 {
		return nil
	}
	own := *r
	own.Others, own.Verdict.Violations = nil, slices.DeleteFunc(slices.Clone(r.Verdict.Violations), func(v history.Violation) bool {
		return v.Deployment != "" || r.Layer != "servers" && v.Scenario == failover
	})
	// On nodes that the run starts, the scenario failover is a deployment of its own.
	var replicas *Scenario
	if i := slices.IndexFunc(r.Scenarios, func(s Scenario) bool { return s.Name == failover }); i >= 0 && r.Layer != "servers" {
		if s := &r.Scenarios[i]; s.Outcome != NotRun || s.Derailed {
			replicas, own.Scenarios = s, slices.Delete(slices.Clone(r.Scenarios), i, i+1)
		}
	}
	deployments := slices.Clone(r.Others)
	if len(own.Scenarios) > 0 || !r.OnlyScenarios {
		deployments = append(deployments, own)
	}
	var all []answer
	for i := range deployments {
		if a := deployments[i].answer(); i > 0 && a.kind == all[len(all)-1].kind {
			all[len(all)-1].merge(a, len(deployments[i].Nodes))
		} else {
			all = append(all, a)
		}
	}
	if replicas != nil && len(all) > 0 && all[0].kind == deployment.Single {
		all = slices.Insert(all, 1, r.answerWithReplicas(replicas, all[0].Class == Broken))
	} else if replicas != nil {
		all = append(all, r.answerWithReplicas(replicas, false))
	}
	if slices.ContainsFunc(r.rows(), func(s row) bool { return s.Outcome == NeedsFencing }) {
		all = append(all, r.answerForAll())
	}
	return all
}

// merge makes a the answer for a further quorum, too. That one may have been tried with a guard, so it can only
// make the answer worse.
func (a *answer) merge(other answer, nodes int) {
	name := fmt.Sprint(a.Deployment, " or ", nodes)
	if slices.Index(byUrgency, other.Class) < slices.Index(byUrgency, a.Class) {
		*a = other
	}
	a.Deployment = name
}

// server returns what decides the kind of the report's own nodes.
func (r *Report) server() deployment.Server {
	s := deployment.Server{Sharded: r.Topology == Cluster, InQuorum: len(r.Nodes) > 1, HasSentinels: r.Topology == Sentinel}
	if r.Layer == "servers" { // otherwise MinReplicas is for the scenario failover alone
		s.Replicas, s.MinReplicas, s.HasFailoverGuard = r.Replicas, r.MinReplicas, r.FailoverGuard > 0
	}
	return s
}

// answer returns the answer for the report's own nodes.
func (r *Report) answer() answer {
	server := r.server()
	a := answer{Deployment: r.Deployment(), kind: server.Kind(), has: server.Confirms()}
	// The report has all findings in full.
	againstEviction := phrase.Remedy(a.kind, deployment.Eviction, deployment.Values{}) // on a replica it is only risky
	isMinor := func(f Finding) bool { return !f.Unsafe() && !strings.HasPrefix(f.Remedy, againstEviction) }
	for _, f := range firstN(slices.DeleteFunc(r.groupedFindings(), isMinor), 2) {
		remedy, _, _ := strings.Cut(f.Remedy, ". "+deployment.InTheFile)
		a.addUnsafe("", phrase.Truncate(f.Problem, 2*textWidth)+": "+phrase.Truncate(remedy, 2*textWidth))
	}
	switch a.failover = a.kind.Against(deployment.Failover).Loses(a.has); {
	case a.failover == deployment.Successes:
		a.ToDo = append(a.ToDo, failoverLosesSuccesses)
	case a.failover == deployment.Locks && r.CannotConfirm:
		a.addFailover(r, r.limitHarm())
	case a.failover == deployment.Locks && server.HasFailoverGuard:
		a.addFailover(r, fmt.Sprintf("FailoverGuard needs a majority, so set MinReplicas (--min-replicas) to %d",
			majority.OfReplicas(r.Replicas)))
	case a.failover == deployment.Locks:
		remedy := phrase.SetMinReplicas(strconv.Itoa(r.Replicas))
		if server.Sharded || server.InQuorum {
			remedy += ", and each master needs that many"
		}
		if r.Replicas == 1 {
			remedy += phrase.WithOneReplica(r.limitHarm(), r.SupportsGuard)
		}
		a.addFailover(r, remedy)
	}
	a.addRestart(r)
	if max(a.restart, a.failover) == deployment.Locks && r.Replicas > 0 && r.offersGuard() {
		a.ToDo = append(a.ToDo, phrase.UseFailoverGuard(r.Replicas))
	}
	for _, s := range r.ownRows() {
		isNew := !slices.ContainsFunc(a.ToDo, func(toDo string) bool { return strings.HasSuffix(toDo, phrase.Printable(s.Remedy)) })
		if s.Outcome == NeedsSetting && s.Name != restartWithoutData && s.Name != randomFaults && isNew {
			a.addUnsafe("", "two holders if "+s.Fault+": "+s.Remedy)
		}
	}
	if r.Layer == "servers" && len(a.ToDo) > 0 {
		a.ToDo = append(a.ToDo, "if "+deployment.Elsewhere(r.limitHarm()))
	}
	isOtherRisk := func(f Finding) bool {
		return f.Severity == "risky" && !strings.Contains(f.Problem, "completion record")
	}
	if i := slices.IndexFunc(r.Findings, isOtherRisk); i >= 0 && len(a.unsafeIn) == 0 {
		risk := phrase.Truncate(phrase.Printable(r.Findings[i].Problem), 2*textWidth)
		a.ToDo = append(a.ToDo, "Check has found a further risk: "+risk)
	}
	if r.Layer == "servers" && r.Replicas+r.MinReplicas == 0 {
		a.ToDo = append(a.ToDo, "no replica was seen; if a service hides some, "+phrase.SetMinReplicas(""))
	}
	a.conclude(!r.OK(), len(r.ownDoubts()) > 0)
	return a
}

// answerWithReplicas returns the answer for the nodes of the scenario failover. A violation on one Redis is one
// on them, too.
func (r *Report) answerWithReplicas(s *Scenario, violated bool) answer {
	a := answer{Deployment: replicated, kind: deployment.Replicated}
	if strings.HasPrefix(s.Result, phrase.KeptItsLock) { // Its clients had the recovery, so any guard is of other nodes.
		unguarded := *r
		unguarded.Guard = 0
		r = &unguarded
	}
	if s.Outcome == NeedsSetting {
		a.addFailover(r, s.Remedy+phrase.AcceptFailovers)
	}
	if r.FailoverGuard > 0 {
		a.has, a.failover = deployment.FailoverGuard, deployment.Successes
		a.ToDo = append(a.ToDo, fmt.Sprintf("keep at most %d replicas, so that MinReplicas makes a majority", 2*r.MinReplicas),
			failoverLosesSuccesses)
	}
	a.addRestart(r)
	switch {
	case r.FailoverGuard > 0:
	case s.Outcome == Passed:
		a.ToDo = append(a.ToDo, "or, for locks alone, set FailoverGuard (--failover-guard) to the longest TTL",
			"against a failover, keep MinReplicas at the number of replicas")
	default:
		a.ToDo = append(a.ToDo, phrase.UseFailoverGuard(2))
	}
	a.conclude(violated || s.Outcome == Broken, s.Outcome == NotRun)
	return a
}

func (r *Report) answerForAll() answer {
	a := answer{Deployment: anyDeployment, Verdict: "needs fencing tokens", Class: NeedsFencing, ToDo: []string{
		"a long pause, a clock jump or a deleted key can give any lock two holders: " + r.useFencing(),
	}}
	if r.Layer != "servers" { // Check has read their policy
		remedy := phrase.Remedy(deployment.Single, deployment.Eviction, deployment.Values{})
		a.ToDo = append(a.ToDo, "an eviction deletes keys: "+remedy)
	}
	return a
}

// lacksFencing reports whether the run's clients had Config.NoFencing.
func (r *Report) lacksFencing() bool { return slices.Contains(r.Departures, "NoFencing") }

// useFencing returns the remedy for harm that no lease can prevent.
func (r *Report) useFencing() string {
	if r.lacksFencing() {
		return phrase.TurnOnFencing
	}
	return phrase.UseFencing
}

// limitHarm returns what the work can do about a second holder.
func (r *Report) limitHarm() string { return deployment.LimitHarm(!r.lacksFencing()) }

// addUnsafe adds what to do about a known way to lose locks. event may be "".
func (a *answer) addUnsafe(event deployment.Event, toDo string) {
	a.unsafeIn, a.ToDo = append(a.unsafeIn, string(event)), append(a.ToDo, phrase.Printable(toDo))
}

const (
	restartLoses           = "a restart loses "
	locksAndSuccesses      = "locks and completion records of Once: "
	failoverLosesSuccesses = "a failover loses completion records of Once: make such jobs idempotent"
)

func (a *answer) addFailover(r *Report, remedy string) {
	a.addUnsafe(deployment.Failover, "a failover loses "+r.lostIn(deployment.Failover, a.kind)+remedy)
}

// addRestart adds what a restart loses on a's kind of deployment, with the settings and the persistence of r.
func (a *answer) addRestart(r *Report) {
	has := a.has
	if r.Guard > 0 || r.Seeds > 0 {
		has |= deployment.Guard
	}
	a.restart = a.kind.Against(deployment.Restart).Loses(has)
	isKnown := r.triedRestart() // on nodes that the run starts, which have no persistence
	for _, loss := range []deployment.Loss{deployment.Nothing, deployment.Successes, deployment.Locks} {
		if r.RestartLoses == loss.String() {
			a.restart, isKnown = loss, true
		}
	}
	switch remedy := r.againstRestart(a.kind); {
	case a.restart == deployment.Successes && a.hasFailoverGuard():
		remedy = a.kind.Against(deployment.Restart).Remedy(has, deployment.Values{}).In(nil)
		a.ToDo = append(a.ToDo, "a restart without data loses completion records of Once: "+remedy)
	case a.restart == deployment.Successes && r.Layer == "servers" && !r.RunsGuard: // the user has the guard
		remedy = phrase.Remedy(a.kind, deployment.Restart, deployment.Values{})
		a.ToDo = append(a.ToDo, "a restart without data loses completion records of Once: "+remedy)
	case a.restart == deployment.Successes:
		a.ToDo = append(a.ToDo,
			"a restart without data loses completion records of Once, and without the guard also locks: "+remedy)
	case a.restart == deployment.Locks && isKnown:
		a.addUnsafe(deployment.Restart, restartLoses+r.lostIn(deployment.Restart, a.kind)+remedy)
	case a.restart == deployment.Locks:
		a.ToDo = append(a.ToDo, "a restart without data is untested; it would lose "+r.lostIn(deployment.Restart, a.kind)+remedy)
	}
}

// lostIn returns what a restart or a failover loses if no setting prevents it, as the start of a remedy.
func (r *Report) lostIn(event deployment.Event, kind deployment.Kind) string {
	const successes = ", and completion records of Once: "
	switch {
	case slices.Contains(r.Departures, "NoRecovery"), r.FailoverGuard > 0, r.Guard > 0 && !r.RunsGuard:
		return locksAndSuccesses // A guard replaces the recovery, even where it does not suffice.
	case r.Layer == "servers": // They may not support the recovery.
		return "locks that the recovery does not put back" + successes
	case event == deployment.Failover: // Such a holder is cut off, or stays with the old master.
		return fmt.Sprintf("locks of holders left behind for %v", recovery.PromotionPause) + successes
	case kind == deployment.Quorum:
		return fmt.Sprintf("locks of holders cut off for %v if it hits a majority", recovery.Pause) + successes
	}
	return fmt.Sprintf("locks of holders cut off for %v", recovery.Pause) + successes
}

// triedRestart reports whether a node has restarted empty at the moment that matters.
func (r *Report) triedRestart() bool {
	return r.overlappedAfterRestart() || slices.ContainsFunc(r.Scenarios, func(s Scenario) bool {
		return s.Name == restartWithoutData && s.Outcome != NotRun
	})
}

// againstRestart returns the remedy for a restart without data, in terms of the user's TTL.
func (r *Report) againstRestart(kind deployment.Kind) string {
	switch {
	case r.RestartLoses == deployment.Locks.String() && !r.offersGuard():
		return phrase.Remedy(kind, deployment.Restart, deployment.Values{})
	case r.UsersTTL:
		return phrase.AgainstRestart(kind, r.TTL)
	}
	return phrase.AgainstRestart(kind, 0)
}

// offersGuard reports whether a guard works on the servers, and is of use there. With one replica, it is only against restarts.
func (r *Report) offersGuard() bool {
	return r.SupportsGuard && (r.Replicas > 1 || r.RestartLoses == deployment.Locks.String())
}

func (a *answer) hasFailoverGuard() bool { return a.has&deployment.FailoverGuard != 0 }

// conclude sets the verdict.
func (a *answer) conclude(violated, hasDoubts bool) {
	switch {
	case violated:
		a.Verdict, a.Class, a.ToDo = "VIOLATED", Broken, nil
	case len(a.unsafeIn) > 0:
		events := strings.Join(slices.DeleteFunc(slices.Clone(a.unsafeIn), func(e string) bool { return e == "" }), " or ")
		a.Verdict, a.Class = strings.TrimSuffix("UNSAFE in "+events, " in "), NeedsSetting
	case hasDoubts:
		a.Verdict, a.Class = "inconclusive", NotRun
	case a.restart == deployment.Locks:
		a.Verdict, a.Class = "safe only if no node loses its data", NotRun
	case max(a.restart, a.failover) == deployment.Successes && a.hasFailoverGuard():
		a.Verdict, a.Class = "safe for locks with FailoverGuard, not for Once", Passed
	case a.restart == deployment.Successes:
		a.Verdict, a.Class = "safe for locks with RestartGuard (off by default), not for Once", Passed
	default:
		a.Verdict, a.Class = "safe, also for Once", Passed
	}
}

// Heading returns the deployment with its verdict.
func (a answer) Heading() string { return capitalize(a.Deployment) + ": " + a.Verdict }
