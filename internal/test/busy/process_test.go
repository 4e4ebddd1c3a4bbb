//go:build integration && long

package busy_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/redis/go-redis/v9/logging"

	"github.com/lilith/distlock/internal/test/redistest"
)

// turnVariable is the environment variable that makes the test binary play a turn. Its value is a
// turn in JSON.
const turnVariable = "DISTLOCK_BUSY_TURN"

// A turn tells a child process what to run. The process prints two JSON values: true when the
// program starts, and the result when the last call has returned.
type turn struct {
	Situation string
	Calls     int
	Deadline  time.Duration
	Side      side
	Addrs     []string
}

// A result is what became of the calls of a turn.
type result struct {
	Calls, Failed int
	Took          time.Duration

	CommonError      string // the most common error, without its numbers
	CommonErrorCount int
}

// errorNote returns the most common error as the end of a log line, or "" if no call failed.
func (r result) errorNote() string {
	if r.Failed == 0 {
		return ""
	}
	return fmt.Sprintf("; %d times %q", r.CommonErrorCount, r.CommonError)
}

func TestMain(m *testing.M) {
	logging.Disable() // go-redis logs each broken connection
	encoded, isChild := os.LookupEnv(turnVariable)
	if !isChild {
		redistest.VerifyNoLeaks(m)
		return
	}
	if err := play(encoded); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// play runs a turn in this process.
func play(encoded string) error {
	var t turn
	if err := json.Unmarshal([]byte(encoded), &t); err != nil {
		return err
	}
	s := situations[slices.IndexFunc(situations, func(s situation) bool { return s.name() == t.Situation })]
	do, err := newLock(t.Side, s.setting, t.Addrs)
	if err != nil {
		return err
	}
	if !s.program.isCold {
		if err := warmUp(do); err != nil {
			return err
		}
	}
	out := json.NewEncoder(os.Stdout)
	if err := out.Encode(true); err != nil {
		return err
	}
	errs, began := make([]error, t.Calls), time.Now()
	s.program.drive(len(errs), func(i int) {
		errs[i] = call(do, "job:"+strconv.Itoa(i), t.Deadline, s.program.computing)
	})
	return out.Encode(summarize(errs, time.Since(began)))
}

// warmUpCalls fills the default pool of a client on two processors.
const warmUpCalls = 20

// warmUp opens connections and loads the scripts. It fails if the lock serves no call at all, because
// a broken plain lock would let every case pass.
func warmUp(do lock) error {
	errs := make([]error, warmUpCalls)
	atOnce(len(errs), func(i int) { errs[i] = call(do, "warm-up:"+strconv.Itoa(i), noDeadline, 0) })
	if slices.Contains(errs, nil) {
		return nil
	}
	return fmt.Errorf("no call of the warm-up was served: %w", errs[0])
}

var (
	errLate   = errors.New("the lock was granted after the deadline")
	errNoWork = errors.New("the call succeeded without running its work")
)

// call returns nil if the call was served, and otherwise the reason. It decides that for both sides.
func call(do lock, key string, timeout, computing time.Duration) error {
	ctx := context.Background()
	if timeout != noDeadline {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, timeout)
		defer cancel()
	}
	isServed := false
	err := do(ctx, key, func(context.Context) error {
		// Ask the clock: in a busy process, the timer of a context fires late.
		if deadline, ok := ctx.Deadline(); ok && !time.Now().Before(deadline) {
			return errLate
		}
		compute(computing)
		isServed = true
		return nil
	})
	switch {
	case isServed:
		return nil
	case err == nil:
		return errNoWork
	default:
		return err
	}
}

// numbers matches what differs between errors of one kind: keys, addresses, counts and durations.
var numbers = regexp.MustCompile(`\d+([.:]\d+)*([nµm]?s\b)?`)

func summarize(errs []error, took time.Duration) result {
	r := result{Calls: len(errs), Took: took}
	counts := make(map[string]int)
	for _, err := range errs {
		if err == nil {
			continue
		}
		r.Failed++
		text := numbers.ReplaceAllString(err.Error(), "N")
		counts[text]++
		if counts[text] > r.CommonErrorCount {
			r.CommonError, r.CommonErrorCount = text, counts[text]
		}
	}
	return r
}
