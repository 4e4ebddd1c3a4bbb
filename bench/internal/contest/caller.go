package contest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"time"

	"github.com/redis/go-redis/v9/logging"

	"github.com/lilith/distlock/bench/internal/peer"
	"github.com/lilith/distlock/bench/internal/server"
	"github.com/lilith/distlock/internal/rig/child"
)

// callerVariable is the environment variable that marks a caller process. It has a job as JSON.
const callerVariable = "DISTLOCK_BENCH_CALLER"

// A throttled process runs for throttleQuota of each throttlePeriod, as under a container's CPU limit.
const (
	throttlePeriod = 100 * time.Millisecond
	throttleQuota  = 10 * time.Millisecond
)

// A job is the task of a caller process. The process writes two JSON values to standard output: the
// time at which its traffic begins, and then its tally.
type job struct {
	Contestant string
	Settings   peer.Settings
	Traffic    traffic
}

// Caller makes the calls of an overload workload if this process was started for that. It does not
// return then. Call it at the start of the program.
func Caller() {
	text := os.Getenv(callerVariable)
	if text == "" {
		return
	}
	logging.Disable()
	if err := serveJob(context.Background(), text); err != nil {
		fmt.Fprintln(os.Stderr, "caller process:", err)
		os.Exit(1)
	}
	os.Exit(0)
}

func serveJob(ctx context.Context, text string) error {
	var j job
	if err := json.Unmarshal([]byte(text), &j); err != nil {
		return err
	}
	known := slices.Concat(onOne(), onMany(), []peer.Contestant{peer.RedsyncEager})
	i := slices.IndexFunc(known, func(c peer.Contestant) bool { return c.Name == j.Contestant })
	if i < 0 {
		return fmt.Errorf("unknown contestant %q", j.Contestant)
	}
	lockers, err := known[i].Open(j.Settings, j.Traffic.Lockers)
	if err != nil {
		return err
	}
	if err := warmUp(ctx, &Entrant{Lockers: lockers, Key: "warm"}, Budget{Limit: Full.Limit}); err != nil {
		return err
	}
	out := json.NewEncoder(os.Stdout)
	if err := out.Encode(time.Now()); err != nil {
		return err
	}
	return out.Encode(j.Traffic.run(ctx, lockers))
}

// runCaller sends the traffic from a new process. If the process is throttled, it runs at offset in
// each period.
func runCaller(ctx context.Context, c peer.Contestant, cluster *Cluster, f traffic, offset time.Duration) (t tally, err error) {
	output, stdout := io.Pipe()
	process, err := startCaller(ctx, job{c.Name, cluster.settings, f}, stdout)
	if err != nil {
		return t, err
	}
	defer func() { err = errors.Join(err, output.Close(), process.Kill()) }()
	values := json.NewDecoder(output)
	var began time.Time
	if err := values.Decode(&began); err != nil {
		return t, fmt.Errorf("caller process: %w", err)
	}
	from, to := f.window(began)
	throttled := make(chan error, 1)
	if f.Throttled {
		go func() { throttled <- throttle(ctx, process, offset, to) }()
	} else {
		close(throttled)
	}
	sleepUntil(ctx, from)
	before, errBefore := cluster.Requests(ctx, c.Sends)
	sleepUntil(ctx, to)
	after, errAfter := cluster.Requests(ctx, c.Sends)
	if err := errors.Join(errBefore, errAfter, <-throttled); err != nil {
		return t, err
	}
	if err := values.Decode(&t); err != nil {
		return t, fmt.Errorf("caller process: %w", err)
	}
	t.Requests = after - before
	return t, nil
}

// startCaller starts a process for j, and closes stdout when the process has ended.
func startCaller(ctx context.Context, j job, stdout *io.PipeWriter) (*child.Process, error) {
	if os.Getenv(callerVariable) != "" {
		return nil, errors.New("a caller process was started by a program that does not call contest.Caller first")
	}
	program, err := server.Executable()
	if err != nil {
		return nil, err
	}
	text, err := json.Marshal(j)
	if err != nil {
		return nil, err
	}
	cmd := exec.CommandContext(ctx, program)
	// GOMAXPROCS also determines the size of go-redis's pool, which must not depend on the machine.
	cmd.Env = append(os.Environ(), callerVariable+"="+string(text), "GOMAXPROCS=1")
	cmd.Stdout, cmd.Stderr = stdout, os.Stderr
	child.Detach(cmd)
	return child.Start(cmd, func() { _ = stdout.CloseWithError(cmd.Wait()) })
}

// throttle stops and continues p until end, and leaves it running.
func throttle(ctx context.Context, p *child.Process, offset time.Duration, end time.Time) (err error) {
	for err == nil && ctx.Err() == nil && time.Now().Before(end) {
		err = p.Suspend()
		sleepUntil(ctx, time.Now().Add(-offset).Truncate(throttlePeriod).Add(throttlePeriod+offset))
		err = errors.Join(err, p.Resume())
		time.Sleep(throttleQuota)
	}
	if errors.Is(err, os.ErrProcessDone) { // the process exits by itself at end
		return nil
	}
	return err
}
