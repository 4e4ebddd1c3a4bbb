package recovery_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/recovery"
)

// voters parses words such as "old:granted". It is now 100 s.
func voters(text string) (all []recovery.Voter) {
	epochs := map[string]*recovery.Epoch{
		"old": {Started: at(0)}, "new": {Started: at(90)}, "as-new": {Started: at(91)}, "newer": {Started: at(95)},
		"logged": {Started: at(90), HasLog: true}, "logged-later": {Started: at(95), HasLog: true},
		"matured": {Started: at(69)}, "unknown": nil,
	}
	answers := map[string]recovery.Answer{
		"granted": recovery.Granted, "refused": recovery.Refused, "awaited": recovery.Awaited, "down": recovery.NoVote,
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
		{"so the third node is awaited", "old:awaited new:granted old:granted", []int{1}, true},
		{"all nodes grant", "old:granted new:granted newer:granted", nil, false},
		{"the others are a majority", "old:granted old:granted old:granted new:granted old:awaited", nil, false},
		{"two of five have restarted", "old:granted old:granted old:down new:granted new:granted", []int{3, 4}, false},
		{"a new deployment with a dead node", "new:granted as-new:granted unknown:down", nil, false},
		{"whose third node may be older", "new:granted as-new:granted unknown:awaited", nil, true},
		{"and is", "new:granted as-new:granted old:refused", []int{0, 1}, false},
		{"or is not", "new:granted as-new:granted new:awaited", nil, false},
		{"a rolling restart", "new:granted newer:granted new:down", []int{1}, false},
		{"one with append-only files", "old:granted logged:granted old:down", nil, false},
		{"whose refusal counts", "old:granted logged:granted old:refused", []int{1}, false},
		{"and which vouch for no other", "unknown:down new:granted logged-later:granted", []int{2}, false},
		{"a TTL later", "old:granted matured:granted unknown:awaited", nil, false},
	} {
		require.Equal(t, c.discounted, recovery.Discounted(voters(c.voters), policy.Memory, at(100)), c.name)
		require.Equal(t, c.mustWait, recovery.MustWait(voters(c.voters), policy.Memory, at(100)), c.name)
	}
}
