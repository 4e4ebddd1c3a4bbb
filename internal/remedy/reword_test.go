package remedy_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/remedy"
	"github.com/lilith/distlock/internal/topology"
	"github.com/lilith/distlock/internal/wording"
)

func TestRewordChangesTheRemediesOfVotesAndNothingElse(t *testing.T) {
	const key = "use redis.NewClusterClient"
	g := wording.Glossary{wording.UseCluster: "use --cluster"}
	moved := remedy.Explain(answer("MOVED 1 a:1"), &topology.Client{Kind: topology.Plain}, key)
	err := &distlock.AcquisitionError{Key: key, Votes: []distlock.Vote{{Node: "b", Latency: time.Second, Err: moved}}}
	before := err.Error()

	got := remedy.Reword(err, g)
	require.ErrorIs(t, got, err)
	require.Regexp(t, `^acquire "use redis.NewClusterClient": `, got.Error())
	require.ErrorContains(t, got, "\n\tb: error after 1s: MOVED 1 a:1 (the server belongs to a Cluster: use --cluster)")
	require.Equal(t, before, err.Error())
	require.Same(t, err, remedy.Reword(err, nil))
	require.NoError(t, remedy.Reword(nil, g))
}
