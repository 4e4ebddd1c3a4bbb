//go:build integration

package gocronlock_test

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/extra/gocronlock"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/internal/test/tier"
	"github.com/lilith/distlock/single"
)

const (
	interval = time.Second
	jobTime  = 100 * time.Millisecond
)

// A process of startInstance runs a scheduler instead of the tests.
func init() {
	if addr := os.Getenv("GOCRONLOCK_REDIS"); addr != "" {
		runInstance(addr, os.Getenv("GOCRONLOCK_START"))
		os.Exit(0)
	}
}

// runInstance is the main function of a process with one scheduler. It prints when each run began and ended, until
// its standard input is closed.
func runInstance(addr, start string) {
	client := redis.NewClient(&redis.Options{Addr: addr})
	locker, err := single.New(client, distlock.Config{TTL: interval})
	check(err)
	scheduler, err := gocron.NewScheduler(gocron.WithDistributedLocker(gocronlock.New(locker, 800*time.Millisecond)))
	check(err)
	first, err := time.Parse(time.RFC3339Nano, start)
	check(err)
	_, err = scheduler.NewJob(gocron.DurationJob(interval), gocron.NewTask(func() {
		fmt.Println("began", time.Now().UnixMicro())
		time.Sleep(jobTime)
		fmt.Println("ended", time.Now().UnixMicro())
	}), gocron.WithName("job"), gocron.WithStartAt(gocron.WithStartDateTimePast(first)))
	check(err)
	scheduler.Start()
	_, _ = io.Copy(io.Discard, os.Stdin)
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

// An event is a line that an instance printed.
type event struct {
	instance int
	ended    bool
	at       time.Time
}

// startInstance starts a process and kills it when the test ends.
func startInstance(t *testing.T, i int, addr string, start time.Time, events chan<- event) *exec.Cmd {
	t.Helper()
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), "GOCRONLOCK_REDIS="+addr, "GOCRONLOCK_START="+start.Format(time.RFC3339Nano))
	cmd.Stderr = os.Stderr
	_, err := cmd.StdinPipe() // closed if the test process ends
	require.NoError(t, err)
	stdout, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	read := make(chan struct{})
	go func() { // ends with the process
		defer close(read)
		for lines := bufio.NewScanner(stdout); lines.Scan(); {
			what, at, _ := strings.Cut(lines.Text(), " ")
			micros, _ := strconv.ParseInt(at, 10, 64)
			events <- event{i, what == "ended", time.UnixMicro(micros)}
		}
	}()
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		<-read
		_ = cmd.Wait()
	})
	return cmd
}

// TestAKilledInstanceIsReplaced starts three processes. Each has a scheduler for the same job, which runs every second.
// Their tickers are 300 ms apart. After half of the runs, the process that runs the job is killed.
func TestAKilledInstanceIsReplaced(t *testing.T) {
	runs := tier.Size(6, 60)
	addr := redistest.Start(t).Addr()
	events := make(chan event, 10*runs)
	start := time.Now().Add(2 * time.Second) // the processes are ready by then
	var instances [3]*exec.Cmd
	for i := range instances {
		instances[i] = startInstance(t, i, addr, start.Add(time.Duration(i)*300*time.Millisecond), events)
	}

	end := time.After(time.Until(start.Add(time.Duration(runs) * interval)))
	var seen []event
	began, killed := 0, -1
	for open := true; open; {
		select {
		case <-end:
			open = false
		case e := <-events:
			seen = append(seen, e)
			if e.ended {
				continue
			}
			if began++; began == runs/2 {
				killed = e.instance
				require.NoError(t, instances[killed].Process.Kill())
			}
		}
	}
	require.LessOrEqual(t, began, runs+1)
	require.Greater(t, began, runs/2, "no instance has replaced the killed one")
	if tier.Long { // not by default, because a busy machine starts runs late
		require.InDelta(t, runs, began, 1)
	}
	requireNoOverlap(t, seen, killed)
}

// requireNoOverlap requires that each run had ended when the next one began. The last run of the killed instance has
// no end.
func requireNoOverlap(t *testing.T, seen []event, killed int) {
	t.Helper()
	slices.SortFunc(seen, func(a, b event) int { return a.at.Compare(b.at) })
	for i, e := range seen[1:] {
		if before := seen[i]; !e.ended && before.instance != killed {
			require.True(t, before.ended, "%v", seen)
		}
	}
}
