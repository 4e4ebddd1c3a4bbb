//go:build integration

package chaos

import (
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/check"
)

func TestARunThatTestedTooLittleHasDoubts(t *testing.T) {
	// leases has a character for each second: x if a lease was acquired in it.
	leases := func(seconds string) func(*run) {
		return func(r *run) {
			for i := range seconds {
				r.gaps.sample(strings.Count(seconds[:i+1], "x"), time.Second)
			}
		}
	}
	for _, c := range []struct {
		want   string
		change func(*run)
	}{
		{"^$", leases("x......xxxxx......x")},
		{"^$", leases("x....")},
		{"for 3s of the faults$", leases("...")},
		{"for 9s of the faults$", leases("xx.........x")},
		{"abstain for the RestartGuard", func(r *run) { r.o.Guard = time.Minute; leases("...")(r) }},
		{"less than two TTLs", func(r *run) { r.o.Duration = time.Second }},
		{"skipped 6 faults", func(r *run) { r.nemesis.late.Store(6) }},
		{"skipped 1 fault", func(r *run) { r.nemesis.late.Store(1); r.gaps.total = time.Hour }},
		{"too busy", func(r *run) { r.archive.limits.LiveWithin = 0 }},
		{"needs 500 leases, and had 210", func(r *run) { r.o.Clients, r.archive.counts[check.FaultLeases] = 6, 210 }},
		{"needs 100 leases, and had 99", func(r *run) { r.o.Duration, r.archive.counts[check.FaultLeases] = 3*time.Second, 99 }},
		{"no competitor", func(r *run) { r.o.Clients = 1 }},
		{"never injected: crash$", func(r *run) {
			r.o.Kinds, r.archive.counts["fault slow"] = []Kind{{Row: history.NodeCrash}, {Row: history.SlowNode}}, 1
		}},
		{"No operation has met a fault", func(r *run) { r.archive.hasMetFault = false }},
		{"a user but no password", func(r *run) { r.world.login = []*redis.Options{{Username: "app"}} }},
	} {
		r := &run{o: Options{TTL: time.Second, Duration: time.Minute}, world: &runWorld{Cluster: &Cluster{}}}
		r.nemesis.injected, r.archive.limits.LiveWithin = 10, time.Second
		r.archive.counts = map[string]int{"acquired": 1000, check.FaultLeases: 500}
		r.archive.hasMetFault = true
		c.change(r)
		require.Regexp(t, c.want, strings.Join(r.doubts(), ". "))
	}
}
