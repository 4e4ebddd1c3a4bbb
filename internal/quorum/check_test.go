package quorum_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/advice/diagnose"
	"github.com/lilith/distlock/internal/advice/wording"
	"github.com/lilith/distlock/internal/retry"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/internal/transport"
)

func TestFindingsAreInTheWordsOfTheirReader(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		servers, clients := redistest.Minis(t, 3)
		servers[0].SetError("MOVED 1 " + servers[1].Addr())
		cfg, err := distlock.Config{}.Validate()
		require.NoError(t, err)
		store := diagnose.NewStore(transport.OfAll(clients...), cfg)
		defer store.Close(time.Now().Add(retry.CloseTime))
		store.Options.Words = wording.Glossary{wording.UseCluster: "use --cluster"}

		findings, err := store.Check(t.Context(), cfg)
		require.NoError(t, err)
		var remedies string
		for _, f := range findings {
			if f.Node == servers[0].Addr() {
				remedies += f.Remedy + "\n"
			}
		}
		require.Contains(t, remedies, "use --cluster")
		require.NotContains(t, remedies, "NewClusterClient")
	})
}
