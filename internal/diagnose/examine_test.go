package diagnose

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/node"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/internal/wording"
)

func TestFindingsAreInTheWordsOfTheContext(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		servers, clients := redistest.Minis(t, 3)
		servers[0].SetError("MOVED 1 " + servers[1].Addr())
		cfg, err := distlock.Config{}.Validate()
		require.NoError(t, err)
		nodes := node.New(clients, cfg)
		for _, n := range nodes {
			defer n.Close()
		}
		ctx := wording.NewContext(t.Context(), wording.Glossary{wording.UseCluster: "use --cluster"})

		report, err := Examine(ctx, nodes, cfg)
		require.NoError(t, err)
		require.Nil(t, report.Forbidden)
		var remedies string
		for _, f := range report.Findings {
			if f.Node == servers[0].Addr() {
				remedies += f.Remedy + "\n"
			}
		}
		require.Contains(t, remedies, "use --cluster")
		require.NotContains(t, remedies, "NewClusterClient")
	})
}
