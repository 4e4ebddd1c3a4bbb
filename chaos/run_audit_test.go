//go:build integration

package chaos

import (
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/workload"
	"github.com/lilith/distlock/internal/owner"
)

func TestAnAuditFindsKeysThatExpireBeforeTheirLease(t *testing.T) {
	t.Parallel()
	reader := owner.Shared(uuid.NewString())
	lasting := func(ttl time.Duration) []any { return []any{"set", "k", "token", "px", ttl.Milliseconds()} }
	readers := func(behindTheLast time.Duration) []any {
		script := "redis.call('ZADD', 'k', 0, ARGV[1], ARGV[2], 'last/shared') redis.call('PEXPIRE', 'k', 7200000)"
		return []any{"eval", script, 0, reader, behindTheLast.Milliseconds()}
	}
	long, short, none := lasting(2*time.Hour), lasting(time.Minute), []any{"ping"}
	for name, c := range map[string]struct {
		owner    string
		nodes    [3][]any // a command for each; nil: it is down
		fault    history.Injection
		violated bool
	}{
		"a majority lasts":          {owner: "token", nodes: [3][]any{none, long, long}},
		"a majority expires":        {owner: "token", nodes: [3][]any{long, short, short}, violated: true},
		"a majority has another":    {owner: "other", nodes: [3][]any{long, long, long}, violated: true},
		"a node that is down may":   {owner: "token", nodes: [3][]any{long, nil, none}},
		"a reader lasts":            {owner: reader, nodes: [3][]any{readers(time.Minute), readers(time.Minute), none}},
		"only a later reader lasts": {owner: reader, nodes: [3][]any{readers(90 * time.Minute), readers(0), none}, violated: true},
		"a fault has taken keys": {
			"token", [3][]any{long, none, none}, history.Injection{Breaks: history.KeptMemory, End: time.Hour}, false,
		},
		"it has taken another key": {
			"token", [3][]any{long, none, none}, history.Injection{Breaks: history.KeptMemory, Key: "other", End: time.Hour}, true,
		},
		"it has failed": {
			"token", [3][]any{long, none, none}, history.Injection{Breaks: history.KeptMemory, Err: "no key", End: time.Hour}, true,
		},
		"that was before the request": {"token", [3][]any{long, none, none}, history.Injection{Breaks: history.KeptMemory}, true},
		"a fault that takes no key":   {"token", [3][]any{long, none, none}, history.Injection{End: time.Hour}, true},
	} {
		cluster := Embedded(t, 3)
		for i, n := range cluster.Nodes() {
			if c.nodes[i] == nil {
				require.NoError(t, n.Crash(t.Context()))
				continue
			}
			_, err := n.Do(t.Context(), c.nodes[i]...)
			require.NoError(t, err, name)
		}
		a := auditor{cluster: cluster, recorder: NewRecorder(), cfg: distlock.Config{NodeTimeout: time.Minute}}
		a.audit(workload.Request{Key: "k", Owner: c.owner, Since: 1, Until: time.Hour})
		found, audits := a.violations([]history.Injection{c.fault}, time.Hour)
		require.Equal(t, 1, audits)
		require.Equal(t, c.violated, len(found) > 0, name)
	}
}
