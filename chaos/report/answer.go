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

// An answer tells the owner of one deployment what can still go wrong, and what to set. It follows
// [deployment.Table], as Locker.Check does. Its texts are printable.
type answer struct {
	Deployment string
	Verdict    string
	Class      Outcome // CSS class
	Risks      []risk

	kind     deployment.Kind
	unsafeIn []string               // the events that are known to lose locks
	restart  deployment.Loss        // what a restart loses, or may lose
	failover deployment.Loss        // what a failover loses
	has      deployment.Protections // those of deployment.Server.Confirms
}

// A risk is what a fault can do, with the one remedy that suits the deployment best. Locker.Check and the
// table of the report have the alternatives.
type risk struct{ Harm, Fix string }

const (
	anyDeployment = "any deployment"

	failover           = "failover" // scenarios
	restartWithoutData = "restart-without-data"
	rollingRestart     = "rolling-restart"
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
			all[len(all)-1].merge(a)
		} else {
			all = append(all, a)
		}
	}
	if replicas != nil && len(all) > 0 && all[0].kind == deployment.Single {
		all = slices.Insert(all, 1, r.answerWithReplicas(replicas, all[0].Class == Broken))
	} else if replicas != nil {
		all = append(all, r.answerWithReplicas(replicas, false))
	}
	if r.OK() && slices.ContainsFunc(r.rows(), func(s row) bool { return s.Outcome == NeedsFencing }) {
		all = append(all, r.answerForAll())
	}
	return all
}

// merge makes a the answer for a further quorum, too. The worse of the two stands.
func (a *answer) merge(other answer) {
	if slices.Index(byUrgency, other.Class) < slices.Index(byUrgency, a.Class) {
		*a = other
	}
	a.Deployment = string(deployment.Quorum)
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
		a.addUnsafe("", riskOf(f))
	}
	a.failover = a.kind.Against(deployment.Failover).Loses(a.has)
	a.addFailover(r, r.againstFailover(server))
	a.addRestart(r)
	for _, s := range r.ownRows() {
		if s.Outcome == NeedsSetting && s.Name != restartWithoutData && s.Name != randomFaults {
			a.addUnsafe("", risk{"a lock can get two holders if " + s.Fault, s.Remedy})
		}
	}
	isOtherRisk := func(f Finding) bool {
		return f.Severity == "risky" && !strings.Contains(f.Problem, "completion record")
	}
	if i := slices.IndexFunc(r.Findings, isOtherRisk); i >= 0 && len(a.unsafeIn) == 0 {
		a.add(riskOf(r.Findings[i]))
	}
	a.conclude(!r.OK(), len(r.ownDoubts()) > 0)
	return a
}

// riskOf returns the short form of a finding of Locker.Check.
func riskOf(f Finding) risk {
	remedy, _, _ := strings.Cut(f.Remedy, ". "+deployment.InTheFile)
	return risk{phrase.Truncate(f.Problem, 2*textWidth), phrase.Truncate(remedy, 2*textWidth)}
}

// answerWithReplicas returns the answer for the nodes of the scenario failover. A violation on one Redis is one
// on them, too.
func (r *Report) answerWithReplicas(s *Scenario, violated bool) answer {
	server := deployment.Server{Replicas: max(r.MinReplicas, 1), MinReplicas: r.MinReplicas, HasFailoverGuard: r.FailoverGuard > 0}
	if server.HasFailoverGuard {
		server.Replicas = 2 * r.MinReplicas
	}
	a := answer{Deployment: "one replica", kind: deployment.Replicated, has: server.Confirms()}
	if server.Replicas > 1 {
		a.Deployment = fmt.Sprintf("a master with %d replicas", server.Replicas)
	}
	a.failover = a.kind.Against(deployment.Failover).Loses(a.has)
	a.addFailover(r, r.againstFailover(server))
	a.addRestart(r)
	a.conclude(violated || s.Outcome == Broken, s.Outcome == NotRun)
	return a
}

func (r *Report) answerForAll() answer {
	a := answer{Deployment: anyDeployment, Verdict: "needs fencing", Class: NeedsFencing}
	a.add(risk{"a GC pause, a clock jump or a deleted key can cause stale writes", r.useFencing()})
	if r.Layer != "servers" { // Check has read their policy
		a.add(risk{"an eviction can lose a lock", phrase.Remedy(deployment.Single, deployment.Eviction, deployment.Values{})})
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

func (a *answer) add(x risk) {
	a.Risks = append(a.Risks, risk{phrase.Printable(x.Harm), phrase.Printable(x.Fix)})
}

// addUnsafe adds a known way to lose locks. event may be "".
func (a *answer) addUnsafe(event deployment.Event, x risk) {
	a.unsafeIn = append(a.unsafeIn, string(event))
	a.add(x)
}

// addFailover adds what a failover loses. fix is the remedy if that is locks.
func (a *answer) addFailover(r *Report, fix string) {
	switch a.failover {
	case deployment.Successes:
		a.add(risk{"a failover can repeat a job of Once", "make such jobs idempotent"})
	case deployment.Locks:
		a.addUnsafe(deployment.Failover, risk{"a failover can lose a lock" + r.lostIf(deployment.Failover), fix})
	case deployment.Nothing:
	}
}

// againstFailover returns the remedy for a failover that loses locks.
func (r *Report) againstFailover(server deployment.Server) string {
	switch {
	case r.CannotConfirm:
		return r.limitHarm()
	case server.HasFailoverGuard:
		return fmt.Sprintf("set Config.MinReplicas to %d, because FailoverGuard needs a majority", majority.OfReplicas(server.Replicas))
	case server.Replicas == 1 && !server.InQuorum && !server.Sharded:
		return "set Config.MinReplicas to 1. Locks then stop while either server is down. To keep them available, " + r.limitHarm() + " instead"
	}
	fix := "set Config.MinReplicas to " + strconv.Itoa(server.Replicas)
	if server.Sharded || server.InQuorum {
		fix += ", and give each master that many replicas"
	}
	return fix + deployment.ThenLocksStop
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
	fix := turnOnPersistence + map[deployment.Kind]string{
		deployment.Replicated: " on each master and replica", deployment.Cluster: " on each master and replica",
		deployment.Quorum: " on each master",
	}[a.kind]
	event := "a restart"
	hasRecovery := r.Layer != "servers" && r.lostIf(deployment.Restart) != "" // Existing servers may not support it.
	if a.kind == deployment.Quorum && hasRecovery {
		event = "parallel restarts"
	}
	switch {
	case a.restart == deployment.Successes:
		a.add(risk{"a restart without data can repeat a job of Once", fix})
	case a.restart == deployment.Locks && isKnown:
		a.addUnsafe(deployment.Restart, risk{event + " can lose a lock" + r.lostIf(deployment.Restart), fix})
	case a.restart == deployment.Locks:
		a.add(risk{"a restart without data was not tested, and can lose a lock", fix})
	}
}

const turnOnPersistence = "turn on AOF persistence"

// lostIf returns the condition on which a restart or a failover loses a lock, or "" if there is none.
func (r *Report) lostIf(event deployment.Event) string {
	switch {
	case slices.Contains(r.Departures, "NoRecovery"), r.FailoverGuard > 0, r.Guard > 0:
		return "" // A guard replaces the recovery, even where it does not suffice.
	case r.Layer == "servers": // They may not support the recovery.
		return " that its holder does not re-create in time"
	case event == deployment.Failover: // Such a holder is partitioned, or stays with the old master.
		return fmt.Sprintf(" unless its holder reconnects in %v", recovery.PromotionPause)
	}
	return fmt.Sprintf(" unless its holder reconnects in %v", recovery.Pause)
}

// triedRestart reports whether a node has restarted empty at the moment that matters.
func (r *Report) triedRestart() bool {
	return r.overlappedAfterRestart() || slices.ContainsFunc(r.Scenarios, func(s Scenario) bool {
		return s.Name == restartWithoutData && s.Outcome != NotRun
	})
}

func (a *answer) hasFailoverGuard() bool { return a.has&deployment.FailoverGuard != 0 }

// conclude sets the verdict.
func (a *answer) conclude(violated, hasDoubts bool) {
	switch {
	case violated:
		a.Verdict, a.Class, a.Risks, a.unsafeIn = "VIOLATED", Broken, nil, nil
	case len(a.unsafeIn) > 0:
		a.Verdict, a.Class = "needs a setting", NeedsSetting
	case hasDoubts:
		a.Verdict, a.Class = "inconclusive", NotRun
	case a.restart == deployment.Locks:
		a.Verdict, a.Class = "safe only if no node loses its data", NotRun
	case max(a.restart, a.failover) == deployment.Successes && a.hasFailoverGuard():
		a.Verdict, a.Class = "safe for locks with FailoverGuard, not for Once", Passed
	case a.restart == deployment.Successes:
		a.Verdict, a.Class = "safe for locks with RestartGuard, not for Once", Passed
	default:
		a.Verdict, a.Class = "safe, also for Once", Passed
	}
}

// statements returns what a text says of the deployment: the verdict, unless the risks say as much, and the risks.
func (a *answer) statements() []risk {
	all := slices.Clone(a.Risks)
	if a.Class != NeedsSetting && a.Class != NeedsFencing {
		all = slices.Insert(all, 0, risk{Harm: a.Verdict})
	}
	for i := range all {
		all[i].Harm = capitalize(a.Deployment) + ": " + all[i].Harm
	}
	return all
}
