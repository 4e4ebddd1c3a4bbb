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

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/chaos/report"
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
type permissiveStore struct{ tokens *atomic.Int64 }

func (s permissiveStore) Acquire(context.Context, distlock.Request) distlock.Result {
	res := distlock.Result{Verdict: distlock.Agreed}
	if s.tokens != nil {
		res.FencingToken = s.tokens.Add(1)
	}
	return res
}

func (permissiveStore) Extend(context.Context, distlock.Request) distlock.Result {
	return distlock.Result{Verdict: distlock.Agreed}
}

func (permissiveStore) Release(context.Context, distlock.Request) distlock.Result {
	return distlock.Result{Verdict: distlock.Agreed}
}

func (s permissiveStore) HandOver(ctx context.Context, req distlock.Request, granted func(distlock.Result)) distlock.Result {
	granted(s.Acquire(ctx, *req.Successor))
	return s.Release(ctx, req)
}

func (permissiveStore) Await(distlock.Request, func(bool)) (stop func()) { return func() {} }

func (permissiveStore) Inspect(context.Context, distlock.Request) distlock.Result {
	return distlock.Result{Verdict: distlock.Agreed, Succeeded: time.Nanosecond} // Once finds its job done
}

func (s permissiveStore) Complete(ctx context.Context, req distlock.Request) distlock.Result {
	return s.Release(ctx, req)
}

func (permissiveStore) Close() error { return nil }
