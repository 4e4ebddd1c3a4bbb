package redistest

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// MasterName is the name by which [Sentinels] know their master.
const MasterName = "locks"

// Sentinels are the Sentinel processes that monitor one master.
type Sentinels []*Server

// StartSentinels starts n Sentinels and waits until they know each other. A majority of them
// replaces a master that has been silent for downAfter.
func StartSentinels(tb testing.TB, n int, master *Server, downAfter time.Duration) Sentinels {
	tb.Helper()
	return StartSentinelsAt(tb, n, master.Addr(), downAfter)
}

// StartSentinelsAt is [StartSentinels] for a master that they reach at addr, such as that of a [Proxy].
func StartSentinelsAt(tb testing.TB, n int, addr string, downAfter time.Duration) Sentinels {
	tb.Helper()
	config := fmt.Appendf(nil, "sentinel monitor %[1]s %[2]s %[3]d\n"+
		"sentinel down-after-milliseconds %[1]s %[4]d\nsentinel failover-timeout %[1]s 2000\n",
		MasterName, strings.Replace(addr, ":", " ", 1), n/2+1, downAfter.Milliseconds())
	sentinels := make(Sentinels, n)
	for i := range sentinels {
		file := filepath.Join(tb.TempDir(), "sentinel.conf")
		require.NoError(tb, os.WriteFile(file, config, 0o600))
		sentinels[i] = StartSentinel(tb, file)
		// Servers before Redis 7 refuse this, and only take longer.
		_ = sentinels[i].Try("SENTINEL", "DEBUG", "info-period", 1000, "publish-period", 500, "tilt-period", 1000)
	}
	for _, s := range sentinels {
		s.Await(func() bool { return s.Reports("sentinel", fmt.Sprint("sentinels=", n)) })
	}
	return sentinels
}

// KeepUsualPace makes the Sentinels ask and publish as rarely as they do in production. They start faster, to save time.
func (g Sentinels) KeepUsualPace() {
	for _, s := range g {
		_ = s.Try("SENTINEL", "DEBUG", "info-period", 10000, "publish-period", 2000)
	}
}

// Addrs returns host:port of each Sentinel.
func (g Sentinels) Addrs() (addrs []string) {
	for _, s := range g {
		addrs = append(addrs, s.Addr())
	}
	return addrs
}

// Agree reports whether each Sentinel takes master for the working master of one replica.
func (g Sentinels) Agree(master *Server) bool {
	for _, s := range g {
		if !s.Reports("sentinel", "status=ok,address="+master.Addr()+",slaves=1") {
			return false
		}
	}
	return true
}
