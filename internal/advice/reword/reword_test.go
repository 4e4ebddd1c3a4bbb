package reword_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/advice/remedy"
	"github.com/lilith/distlock/internal/advice/reword"
	"github.com/lilith/distlock/internal/advice/wording"
	"github.com/lilith/distlock/internal/assemble"
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/memstore"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// An answer is an error of a server.
type answer string

func (a answer) Error() string { return string(a) }
func (answer) RedisError()     {}

var moved = &remedy.Error{
	Err:    answer("MOVED 1 a:1"),
	Remedy: remedy.Remedy{Message: wording.Messagef("the server belongs to a Cluster: %s", wording.UseCluster)},
}

func TestRewordChangesTheRemediesOfVotesAndNothingElse(t *testing.T) {
	const key = "use redis.NewClusterClient"
	g := wording.Glossary{wording.UseCluster: "use --cluster"}
	err := &distlock.AcquisitionError{Key: key, Votes: []distlock.Vote{{Node: "b", Latency: time.Second, Err: moved}}}
	before := err.Error()

	got := reword.Error(err, g)
	require.ErrorIs(t, got, err)
	require.Regexp(t, `^acquire "use redis.NewClusterClient": `, got.Error())
	require.ErrorContains(t, got, "\n\tb: error after 1s: MOVED 1 a:1 (the server belongs to a Cluster: use --cluster)")
	require.Equal(t, before, err.Error())
	require.Same(t, err, reword.Error(err, nil))
	require.NoError(t, reword.Error(nil, g))
}

func TestRewordKnowsEachKindOfError(t *testing.T) {
	g := wording.Glossary{wording.TTL: "--ttl", wording.UseCluster: "use --cluster"}
	store := failingStore{new(memstore.Server).Store(), backend.Vote{Node: "b", Err: moved}}
	l, err := assemble.Locker(store, distlock.Config{})
	require.NoError(t, err)
	h, err := l.Acquire(t.Context(), "k")
	require.NoError(t, err)

	_, unavailable := l.Inspect(t.Context(), "k")
	require.ErrorContains(t, reword.Error(unavailable, g), "use --cluster")
	lost := h.Release(t.Context())
	require.ErrorIs(t, lost, distlock.ErrLost)
	require.ErrorContains(t, reword.Error(lost, g), "use --cluster")
	_, invalid := distlock.Config{TTL: time.Millisecond}.Validate()
	require.Regexp(t, `^--ttl is 1ms`, reword.Error(invalid, g))
	require.EqualError(t, reword.Error(answer("ERR Config.TTL"), g), "ERR Config.TTL")
	require.ErrorContains(t, reword.Error(fmt.Errorf("%w", moved), g), "use --cluster")
	require.ErrorContains(t, reword.Error(fmt.Errorf("at b: %w", moved), g), "at b: MOVED")
}

// A failingStore fails inspections and releases with one vote.
type failingStore struct {
	assemble.Store
	vote backend.Vote
}

func (s failingStore) Inspect(context.Context, backend.InspectRequest) backend.InspectResult {
	return backend.InspectResult{
		Decision: backend.Decision{Verdict: backend.Unanswered, Votes: []backend.Vote{s.vote}},
	}
}

func (s failingStore) Release(context.Context, backend.ReleaseRequest) backend.ReleaseResult {
	return backend.ReleaseResult{Decision: backend.Decision{Verdict: backend.Denied, Votes: []backend.Vote{s.vote}}}
}
