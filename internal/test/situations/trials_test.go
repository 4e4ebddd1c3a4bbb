//go:build integration

package situations_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	table "github.com/lilith/distlock/internal/advice/deployment"
)

var trialLayouts = map[table.Kind][]layout{
	table.Single:  {{"one server", "plain", 1, 0}},
	table.Quorum:  {{"three nodes", "redlock", 3, 0}},
	table.Cluster: {{"one replica", "Cluster", 1, 1}},
	table.Replicated: {
		{"one replica by Sentinel", "Sentinel", 1, 1},
		{"two replicas by Sentinel", "Sentinel", 1, 2},
		{"one replica by address", "plain", 1, 1},
		{"two replicas by address", "plain", 1, 2},
	},
}

// A trial is one of the worst forms of a row's event.
type trial struct {
	kinds  []table.Kind
	event  table.Event
	name   string
	happen func(*trialSite)
}

var (
	unreplicatedKinds = []table.Kind{table.Single, table.Quorum}
	replicatedKinds   = []table.Kind{table.Replicated, table.Cluster}
)

var trials = []trial{
	{unreplicatedKinds, table.Restart, "of all servers", (*trialSite).allMastersRestart},
	{[]table.Kind{table.Quorum}, table.Restart, "in a bare majority", (*trialSite).aNodeOfABareMajorityRestarts},
	{replicatedKinds, table.Restart, "before a failover", (*trialSite).restartThenFailover},
	{replicatedKinds, table.Restart, "after a failover", (*trialSite).failoverThenRestart},
	{replicatedKinds, table.Failover, "after a crash with lag", (*trialSite).crashWithLag},
	{[]table.Kind{table.Cluster}, table.Failover, "forced with lag", (*trialSite).plannedFailoverWithLag},
	{[]table.Kind{table.Replicated}, table.Failover, "while the old master answers", (*trialSite).theOldMasterStillAnswers},
	{slices.Concat(unreplicatedKinds, replicatedKinds), table.Eviction, "on the masters", (*trialSite).theMemoryFills},
	{replicatedKinds, table.Eviction, "after a failover", (*trialSite).failoverThenTheMemoryFills},
}

func trialsOf(row table.Row) []trial {
	return slices.DeleteFunc(slices.Clone(trials), func(tr trial) bool {
		return tr.event != row.Event || !slices.Contains(tr.kinds, row.Kind)
	})
}

func TestEveryRowOfTheTableHasATrial(t *testing.T) {
	for _, row := range table.Table {
		require.NotEmpty(t, trialLayouts[row.Kind], "no layout for %s", row.Kind)
		require.NotEmpty(t, trialsOf(row), "no trial for %s of %s", row.Event, row.Kind)
	}
}
