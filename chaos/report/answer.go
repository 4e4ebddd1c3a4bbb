package report

import (
	"fmt"
	"slices"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/chaos/internal/phrase"
)

// An answer tells the owner of one deployment whether it is safe, and what to set. Its texts are printable.
type answer struct {
	Deployment string
	Verdict    string
	Class      Outcome // CSS class
	ToDo       []string
}

const (
	replicated    = "one master with replicas (Sentinel, Cluster, most services)"
	anyDeployment = "any deployment"
)

// answers returns an answer for each deployment, the smallest first, and one for what concerns all.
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
		all = append(all, deployments[i].answer())
	}
	if replicas != nil && len(deployments) > 0 && len(deployments[0].Nodes) == 1 {
		all = slices.Insert(all, 1, r.answerWithReplicas(replicas, &all[0]))
	} else if replicas != nil {
		all = append(all, r.answerWithReplicas(replicas, nil))
	}
	if slices.ContainsFunc(r.rows(), func(s row) bool { return s.Outcome == NeedsFencing }) {
		all = append(all, answer{anyDeployment, "needs fencing tokens", NeedsFencing, []string{
			"a long pause, a clock jump or a deleted key defeats any lease: make your data check Handle.FencingToken",
		}})
	}
	return all
}

const failover = "failover"

// alsoPersist is needed with replicas: a master that restarts empty also empties them, which no guard sees.
const alsoPersist = "; also set appendonly yes and appendfsync always"

// answer returns the answer for the report's own nodes.
func (r *Report) answer() answer {
	a := answer{Deployment: r.Deployment(), Verdict: "safe", Class: Passed}
	for _, f := range firstN(slices.DeleteFunc(r.groupedFindings(), func(f Finding) bool { return !f.Unsafe() }), 2) {
		a.add("UNSAFE", NeedsSetting, phrase.Truncate(f.Problem+": "+f.Remedy, 3*textWidth)) // the report has all in full
	}
	var remedies []string
	for _, s := range r.ownRows() {
		if s.Outcome == NeedsSetting && !slices.Contains(remedies, s.Remedy) {
			remedies = append(remedies, s.Remedy)
			a.add("UNSAFE", NeedsSetting, s.toDo())
		}
	}
	if r.failoverIsOpen() {
		a.add("UNSAFE in a failover", NeedsSetting, fmt.Sprintf("two holders if a replica takes over: "+
			"set MinReplicas (--min-replicas) to %d; locks then stop while a replica is down", max(r.Replicas, 1)))
	} else if r.Layer == "servers" && r.MinReplicas == 0 {
		a.ToDo = append(a.ToDo, "no replica was seen; if a service hides some, "+phrase.SetMinReplicas)
	}
	setGuard := r.setGuard()
	if r.Topology == Cluster { // it has no restart guard
		setGuard = "set appendonly to yes and appendfsync to always, on all servers"
	} else if r.Replicas > 0 || r.Topology == Sentinel {
		setGuard += alsoPersist
	}
	switch {
	case r.Seeds > 0 || r.Guard > 0:
		a.add("safe with RestartGuard, which is off by default", Passed,
			"without a guard, a restart can give two holders: "+setGuard)
	case r.restartIsOpen() && !slices.Contains(remedies, setGuard):
		a.add("safe only if no node loses its data", NotRun, "a restart without data is untested and unguarded: "+setGuard)
	}
	switch {
	case !r.OK():
		a.Verdict, a.Class, a.ToDo = "VIOLATED", Broken, nil
	case len(r.ownDoubts()) > 0 && a.Class != NeedsSetting:
		a.Verdict, a.Class = "inconclusive", NotRun
	}
	return a
}

// add adds something to do. It changes the verdict unless an earlier call has.
func (a *answer) add(verdict string, class Outcome, toDo string) {
	if a.ToDo = append(a.ToDo, phrase.Printable(toDo)); a.Verdict == "safe" {
		a.Verdict, a.Class = verdict, class
	}
}

// toDo returns the fault of a row that needs a setting, and the remedy.
func (s row) toDo() string {
	if s.Name == randomFaults {
		s.Fault = "a node restarts empty"
	}
	return "two holders if " + s.Fault + ": " + s.Remedy
}

// answerWithReplicas returns the answer for the nodes of the scenario failover. All that holds for one Redis holds
// for them too: that is alone, or nil if it was not tested.
func (r *Report) answerWithReplicas(s *Scenario, alone *answer) answer {
	a := answer{Deployment: replicated, Verdict: fmt.Sprintf("safe with MinReplicas %d", r.MinReplicas), Class: Passed}
	switch s.Outcome {
	case Broken:
		return answer{Deployment: replicated, Verdict: "VIOLATED", Class: Broken}
	case NeedsSetting:
		a.Verdict, a.Class, a.ToDo = "UNSAFE", NeedsSetting, []string{phrase.Printable(row(*s).toDo())}
	case NotRun:
		a.Verdict, a.Class = "inconclusive", NotRun
	default:
		a.ToDo = []string{"keep MinReplicas at the number of replicas; locks stop while one is down"}
	}
	if alone == nil {
		return a
	}
	if a.ToDo = append(a.ToDo, alone.ToDo...); len(alone.ToDo) > 0 {
		a.ToDo[len(a.ToDo)-1] += alsoPersist + ", the only remedy on a Cluster"
	}
	if slices.Index(byUrgency, alone.Class) < slices.Index(byUrgency, a.Class) {
		a.Verdict, a.Class = alone.Verdict, alone.Class
	}
	return a
}

// setGuard returns the remedy for a restart without data, in terms of the user's TTL.
func (r *Report) setGuard() string {
	if r.UsersTTL {
		return phrase.SetGuard(r.TTL)
	}
	return phrase.SetGuard(0)
}
