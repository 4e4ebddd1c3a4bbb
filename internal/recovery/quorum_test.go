package recovery_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/recovery"
)

// voters parses words such as "old:granted", each of which names an epoch below and an answer. It is
// now 100 s, and the risk period is 31 s.
func voters(text string) (all []recovery.Voter) {
	epoch := func(started float64, loaded recovery.Source) *recovery.Epoch {
		return &recovery.Epoch{Started: at(started), Loaded: loaded, Seen: at(100), PauseEnd: at(102)}
	}
	seen := func(h recovery.History, age time.Duration, hasKeys bool) *recovery.Epoch {
		_, e := h.WithReport(recovery.Report{RunID: "b", Age: age * time.Second, HasLoadedKeys: hasKeys}, policy, at(100), at(100))
		return e
	}
	known, _ := recovery.History{}.WithReport(recovery.Report{RunID: "a", Age: time.Hour}, policy, at(50), at(50))
	epochs := map[string]*recovery.Epoch{
		"old": epoch(0, recovery.Nothing), "matured": epoch(69, recovery.Nothing), "earlier": epoch(85, recovery.Nothing), "unknown": nil,
		"new": epoch(90, recovery.Nothing), "as-new": epoch(91, recovery.Nothing), "newer": epoch(95, recovery.Nothing),
		"logged": epoch(90, recovery.AOF), "logged-later": epoch(95, recovery.AOF),
		"saved": epoch(90, recovery.Snapshot), "saved-later": epoch(95, recovery.Snapshot),
		"saved-first": seen(recovery.History{}, 10, true), "saved-first-later": seen(recovery.History{}, 5, true),
		"saved-just-now": seen(recovery.History{}, 2, true), "saved-even-later": seen(recovery.History{}, 0, true),
		"saved-after-an-outage": seen(recovery.History{}.WithOutage(), 10, true), "seen-restarting": seen(known, 10, false),
	}
	answers := map[string]recovery.Answer{
		"granted": recovery.Granted, "refused": recovery.Refused, "pending": recovery.Pending, "down": recovery.NoVote,
		"paused": recovery.Paused,
	}
	for word := range strings.FieldsSeq(text) {
		epoch, answer, _ := strings.Cut(word, ":")
		all = append(all, recovery.Voter{Epoch: epochs[epoch], Answer: answers[answer]})
	}
	return all
}

func TestWhichGrantsCount(t *testing.T) {
	for _, c := range []struct {
		name, voters string
		discounted   []int
		mustWait     bool
	}{
		{"a wiped node completes no majority", "old:down new:granted old:granted", []int{1}, false},
		{"nor beside a refusal", "old:refused new:granted old:granted", []int{1}, false},
		{"so the third node is awaited", "old:pending new:granted old:granted", []int{1}, true},
		{"all nodes grant", "old:granted new:granted newer:granted", nil, false},
		{"the others are a majority", "old:granted old:granted old:granted new:granted old:pending", nil, false},
		{"two of five have restarted", "old:granted old:granted old:down new:granted new:granted", []int{3, 4}, false},
		{"a new deployment with a dead node", "new:granted as-new:granted unknown:down", nil, false},
		{"whose third node may be older", "new:granted as-new:granted unknown:pending", nil, true},
		{"and is", "new:granted as-new:granted old:refused", []int{0, 1}, false},
		{"or is not", "new:granted as-new:granted new:pending", nil, false},
		{"new nodes that start one after the other", "new:down newer:granted newer:granted", nil, false},
		{"also when the first has come of age", "matured:down new:granted newer:granted", nil, false},
		{"but not one that the Locker has seen restart", "unknown:down earlier:granted seen-restarting:granted", []int{2}, false},
		{"nor beside a refusal", "new:refused newer:granted newer:granted", []int{1, 2}, false},
		{"a rolling restart with append-only files", "old:granted logged:granted old:down", nil, false},
		{"in which a node has missed a release", "logged:refused logged-later:granted old:granted", nil, false},
		{"and which needs no further answer", "logged:granted logged-later:granted unknown:pending", nil, false},
		{"a rolling restart with snapshots", "saved:granted saved-later:granted old:down", nil, false},
		{"which may be too old", "old:granted saved:granted old:refused", []int{1}, false},
		{"so a refusal is awaited", "old:granted saved:granted old:pending", nil, true},
		{"a rolling restart of a new quorum", "saved-later:granted unknown:down new:granted", nil, false},
		{"a node with data shows that a quorum is not new", "unknown:down logged:granted newer:granted", []int{2}, false},
		{"or if the Locker has seen the empty one restart", "unknown:down saved-later:granted seen-restarting:granted", []int{2}, false},
		{"also if both have started together", "unknown:down saved:granted new:granted", []int{2}, false},
		{"a TTL later", "old:granted matured:granted unknown:pending", nil, false},
	} {
		require.Equal(t, c.discounted, recovery.Discounted(voters(c.voters), policy.RiskPeriod, at(100)), c.name)
		require.Equal(t, c.mustWait, recovery.MustWait(voters(c.voters), policy.RiskPeriod, at(100)), c.name)
	}
}

func TestWhichNodesNeedNoPause(t *testing.T) {
	for _, c := range []struct {
		name, voters string
		exempt       []int
	}{
		{"a node with data, beside a serving one", "saved:paused old:down old:granted", []int{0}},
		{"several of them", "saved:paused logged:paused old:down old:granted old:granted", []int{0, 1}},
		{"no empty node", "new:paused new:down new:granted", nil},
		{"none if all have paused", "saved:paused logged:paused saved:paused", nil},
		{"none if a majority has paused", "saved:paused saved:paused old:granted", nil},
		{"a new process in a rolling restart", "saved-first:paused saved-first-later:paused unknown:down", []int{0, 1}},
		{"not if a majority has started together", "saved-first:paused saved-first:paused saved-first-later:paused", nil},
		{"nor if the earlier one is too young", "saved-just-now:paused saved-even-later:paused unknown:down", nil},
		{"nor after an outage", "saved-after-an-outage:paused saved-first-later:paused unknown:down", nil},
		{"no snapshot beside a refusal", "saved:paused old:refused old:granted", nil},
		{"but an append-only file", "logged:paused old:refused old:granted", []int{0}},
		{"none that completes no majority", "saved:paused old:down old:down old:down old:granted", nil},
	} {
		require.Equal(t, c.exempt, recovery.Exempt(voters(c.voters), policy.RiskPeriod, at(100)), c.name)
	}
}
