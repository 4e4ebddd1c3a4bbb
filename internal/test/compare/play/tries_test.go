package play

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/compare"
	"github.com/lilith/distlock/internal/test/tier"
)

func calls(f compare.Figures) float64 { return f[compare.Successes] + f[compare.Failures] }

func TestFewCallsOfAStreamFailOnADistantQuorum(t *testing.T) {
	tier.Slow(t)
	for name, c := range map[string]struct {
		situation string
		stream    tries
		share     float64 // of the calls that may fail
	}{
		"a full semaphore":     {"rare/none/8s/all/regions/defaults", tries{processes: 3, rate: 120, work: 400 * ms, permits: 24}, 0.05},
		"beside a dead master": {"rare/refused/8s/minority/regions/defaults", tries{processes: 3, rate: 70, work: 300 * ms, permits: 10}, 0.3},
		"a busy key":           {"rare/none/8s/all/regions/defaults", tries{processes: 6, rate: 50, work: 20 * ms, permits: 1}, 0.15},
		"a longer job":         {"rare/none/8s/all/regions/defaults", tries{processes: 6, rate: 200, work: 300 * ms, permits: 1}, 0.04},
		"in one process":       {"rare/none/3s/all/regions/defaults", tries{processes: 1, rate: 200, work: 20 * ms, permits: 1}, 0.01},
	} {
		figures := playWith(t, c.situation, c.stream.play)
		assert.LessOrEqual(t, figures[compare.Failures]/calls(figures), c.share, name)
	}
}

func TestEachCallOfAStreamSkipsForAnOwnerOnOneLiveMaster(t *testing.T) {
	tier.Slow(t)
	wait := []distlock.Option{distlock.WithWait(300 * ms)}
	for name, c := range map[string]struct {
		deployment string
		stream     tries
		scripts    float64 // for each call, at most
	}{
		"one process":     {"three/defaults", tries{processes: 1, rate: 200, permits: 1}, 2},
		"three processes": {"three/defaults", tries{processes: 3, rate: 200, permits: 1}, 5},
		"a short wait":    {"three/defaults", tries{processes: 1, rate: 50, permits: 1, options: wait}, 20},
		"distant masters": {"regions/defaults", tries{processes: 1, rate: 50, permits: 1}, 15},
		"permits":         {"three/defaults", tries{processes: 1, rate: 50, permits: 2}, 40},
		"no shared calls": {"three/no-pipelining", tries{processes: 1, rate: 100, permits: 1}, 100},
	} {
		c.stream.hasHiddenOwner = true
		figures := playWith(t, "rare/refused/3s/minority/"+c.deployment, c.stream.play)
		assert.Zero(t, figures[compare.Failures], name)
		assert.LessOrEqual(t, figures[compare.Requests]/calls(figures), c.scripts, name)
	}
}
