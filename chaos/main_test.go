package chaos_test

import (
	"context"
	"flag"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9/logging"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/chaos/report"
	"github.com/lilith/distlock/internal/assemble"
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/memstore"
	"github.com/lilith/distlock/internal/test/redistest"
)

func TestMain(m *testing.M) {
	chaos.Worker()                             // the clients of runs with processes
	_ = os.Setenv("DISTLOCK_REDIS", "require") // or chaos.Processes would skip
	logging.Disable()                          // unreachable nodes are expected
	_ = flag.Set("test.parallel", "4")         // the tests wait more than they compute
	redistest.VerifyNoLeaks(m)
}

const ms = time.Millisecond

// pageOf returns the report as HTML.
func pageOf(t *testing.T, r *report.Report) string {
	t.Helper()
	var page strings.Builder
	require.NoError(t, r.WriteHTML(&page))
	return page.String()
}

// A permissiveStore grants every lease without asking a node.
type permissiveStore struct {
	assemble.Store               // an empty one, in which all permits are free
	tokens         *atomic.Int64 // nil without fencing
}

func newPermissiveStore(tokens *atomic.Int64) permissiveStore {
	return permissiveStore{new(memstore.Server).Store(), tokens}
}

func (s permissiveStore) Acquire(context.Context, backend.AcquireRequest) backend.AcquireResult {
	res := backend.AcquireResult{Decision: backend.Decision{Verdict: backend.Agreed}}
	if s.tokens != nil {
		res.FencingToken = s.tokens.Add(1)
	}
	return res
}

func (permissiveStore) Extend(context.Context, backend.ExtendRequest) backend.ExtendResult {
	return backend.ExtendResult{Decision: backend.Decision{Verdict: backend.Agreed}}
}

func (permissiveStore) Release(context.Context, backend.ReleaseRequest) backend.ReleaseResult {
	return backend.ReleaseResult{Decision: backend.Decision{Verdict: backend.Agreed}}
}

func (s permissiveStore) HandOver(ctx context.Context, req backend.HandOverRequest) backend.ReleaseResult {
	req.OnAcquired(s.Acquire(ctx, req.Acquire))
	return s.Release(ctx, req.Release)
}

func (permissiveStore) Await(backend.AwaitRequest) (stop func()) { return func() {} }

func (permissiveStore) Inspect(context.Context, backend.InspectRequest) backend.InspectResult {
	return backend.InspectResult{Decision: backend.Decision{Verdict: backend.Agreed}, Succeeded: time.Nanosecond} // Once finds its job done
}

func (permissiveStore) Complete(context.Context, backend.CompleteRequest) backend.CompleteResult {
	return backend.CompleteResult{Decision: backend.Decision{Verdict: backend.Agreed}}
}
