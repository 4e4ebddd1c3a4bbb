package chaos_test

import (
	"flag"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9/logging"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/chaos/report"
)

func TestMain(m *testing.M) {
	chaos.Worker()                     // the clients of runs with processes
	logging.Disable()                  // unreachable nodes are expected
	_ = flag.Set("test.parallel", "4") // the tests wait more than they compute
	goleak.VerifyTestMain(m)
}

const ms = time.Millisecond

// pageOf returns the report as HTML.
func pageOf(t *testing.T, r *report.Report) string {
	t.Helper()
	var page strings.Builder
	require.NoError(t, r.WriteHTML(&page))
	return page.String()
}
