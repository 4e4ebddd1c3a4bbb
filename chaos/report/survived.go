package report

import (
	"slices"
	"strings"

	"github.com/lilith/distlock/internal/chaos/phrase"
)

// survived lists the faults that the scenarios have shown to be harmless, in a user's words. It leaves out the
// scenarios that are about a feature, such as permits. It returns "" if none remains.
func (r *Report) survived() string {
	var all []string
	add := func(format string, nameAndWords ...string) {
		var words []string
		for pair := range slices.Chunk(nameAndWords, 2) {
			if r.scenario(pair[0]).Outcome == Passed && !slices.Contains(words, pair[1]) {
				words = append(words, pair[1])
			}
		}
		if words != nil {
			all = append(all, strings.Replace(format, "%s", strings.Join(words, " and "), 1))
		}
	}
	add("%s", "minority-down", "dead and hung nodes")
	add("%s", "majority-down", "outages")
	add("%s", "network-split", "network splits")
	add("%s replies", "replies-lost", "lost", "replies-late", "late")
	add("%s holders", "holder-killed", "killed", "holder-cut-off", "partitioned")
	failedCalls, _, _ := strings.Cut(r.scenario(rollingRestart).Result, ",")
	add("a rolling restart of a quorum (%s)", rollingRestart, failedCalls)
	add("%s", restartWithoutData, "the restart of a master without replicas")
	add("%s", failover, "a failover")

	var recovered []string
	for _, s := range [][2]string{{restartWithoutData, "a restart"}, {failover, "a failover"}} {
		if strings.HasPrefix(r.scenario(s[0]).Result, phrase.KeptItsLock) {
			recovered = append(recovered, s[1])
		}
	}
	if recovered != nil {
		all = append(all, strings.Join(recovered, " or ")+" if the holder reconnects in time")
	}
	if len(all) > 1 {
		all[len(all)-1] = "and " + all[len(all)-1]
	}
	return phrase.Printable(strings.Join(all, ", "))
}

// scenario returns the result of a scenario on the report's own nodes, or the zero value.
func (r *Report) scenario(name string) Scenario {
	if i := slices.IndexFunc(r.Scenarios, func(s Scenario) bool { return s.Name == name }); i >= 0 {
		return r.Scenarios[i]
	}
	return Scenario{}
}
