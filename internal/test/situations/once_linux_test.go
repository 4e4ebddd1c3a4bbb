//go:build integration

package situations_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/internal/test/tier"
)

// A job starts at the same times on three machines whose clocks differ a little. It runs once each time,
// whether it takes no time or half of the period.
func TestAJobOfSeveralMachinesRunsOnceEachTime(t *testing.T) {
	t.Parallel()
	rounds := tier.Size(4, 200)
	distlock := buildCommand(t)
	for name, part := range map[string]time.Duration{"a short job": 0, "a long job": 2} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := redistest.Start(t)
			server.OutlastPause() // or the first round would be late
			node := "redis://" + server.Addr()
			for interval := 2 * time.Second; ; interval *= 2 {
				takes := time.Duration(0)
				if part > 0 {
					takes = interval / part
				}
				c := crontab{distlock, node, interval, takes, filepath.Join(t.TempDir(), "log")}
				if runs, inTime := c.run(t, rounds); inTime || interval > 20*time.Second {
					require.Equal(t, rounds, runs)
					return
				}
				t.Logf("this machine is too busy for a job each %v", interval)
			}
		})
	}
}

// A crontab is a job that three machines start at each interval.
type crontab struct {
	distlock, node  string
	interval, takes time.Duration
	log             string
}

// run returns how often the job has run, and whether all processes started and ended in time. It fails the test if
// two runs overlap.
func (c *crontab) run(t *testing.T, rounds int) (runs int, inTime bool) {
	var busy atomic.Bool
	var machines sync.WaitGroup
	start := time.Now()
	random := rand.New(rand.NewPCG(tier.Seed(t), 0))
	for round := range rounds {
		for range 3 {
			behind := time.Duration(random.Int64N(int64(c.interval * 3 / 20))) // the machine's clock
			machines.Go(func() {
				due := start.Add(time.Duration(round) * c.interval)
				time.Sleep(time.Until(due.Add(behind)))
				mail, code := cron(t, c.distlock, c.node, fmt.Sprintf(
					"distlock run --key report-%v --once %v -- sh -c 'echo begin >>%s; sleep %v; echo end >>%s'",
					c.interval, c.interval*3/4, c.log, c.takes.Seconds(), c.log))
				assert.Empty(t, mail)
				assert.Zero(t, code)
				if time.Since(due) > c.interval*3/4 {
					busy.Store(true)
				}
			})
		}
	}
	machines.Wait()
	log, err := os.ReadFile(c.log)
	require.NoError(t, err)
	runs = strings.Count(string(log), "begin")
	require.Equal(t, strings.Repeat("begin\nend\n", runs), string(log))
	return runs, !busy.Load()
}

// If a machine dies during the job, a waiting machine replaces it long before the period ends.
func TestADeadMachineIsReplacedWithinItsPeriod(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	distlock, node := buildCommand(t), "redis://"+server.Addr()
	const line = "distlock run --key report --ttl 2s --once 1h -- "
	dying := make(chan struct{})
	go func() {
		defer close(dying)
		_, code := cron(t, distlock, node, "exec "+line+"sh -c 'kill -KILL $PPID; sleep 60'")
		assert.NotZero(t, code)
	}()
	require.Eventually(t, func() bool { return server.Do("exists", "report") == int64(1) }, time.Minute, time.Millisecond)
	mail, code := cron(t, distlock, node, line+"echo replaced")
	require.Equal(t, "replaced\n", mail)
	require.Zero(t, code)
	<-dying
	mail, code = cron(t, distlock, node, line+"echo again")
	require.Empty(t, mail)
	require.Zero(t, code)
}
