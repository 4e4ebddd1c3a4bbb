package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
)

// safety are the invariants whose violation the default run of "distlock chaos" has to report.
// design/chaos.md explains the numbers.
var safety = []string{"I1", "I2", "I6", "I7", "I10", "I14", "I15"}

// isForDefaultRun reports whether the mutant breaks one of safety in a way that embedded nodes can show.
func (m Mutant) isForDefaultRun() bool {
	isSafety := func(promise string) bool { return slices.Contains(safety, promise) }
	return m.Needs == "" && !slices.Contains(forExplorer, m) && slices.ContainsFunc(strings.Split(m.Breaks, ", "), isSafety)
}

// measureDefaultRun prints a line for each mutant, and returns the exit code: 0 if the default run
// reports at least four of five. The flags are passed to each run.
func (r *runner) measureDefaultRun(mutants []Mutant, flags ...string) (exit int) {
	program, err := r.compile("./cmd/distlock", "build")
	if err != nil {
		fmt.Println("ERROR    ", err)
		return 2
	}
	found := 0
	var mu sync.Mutex
	var runs errgroup.Group
	runs.SetLimit(min(runtime.NumCPU(), 2)) // a run takes most of a core
	for _, m := range mutants {
		runs.Go(func() error {
			reported, err := tryDefaultRun(program, m, flags)
			mu.Lock()
			defer mu.Unlock()
			switch {
			case err != nil:
				fmt.Printf("ERROR     %s: %v\n", m.Name, err)
				exit = 2
			case !reported:
				fmt.Printf("missed    %s\n", m.Name)
			default:
				fmt.Printf("found     %s\n", m.Name)
				found++
			}
			return nil
		})
	}
	_ = runs.Wait()
	fmt.Printf("the default run reported %d of %d planted bugs\n", found, len(mutants))
	if 5*found < 4*len(mutants) {
		exit = max(exit, 1)
	}
	return exit
}

var progressWithViolations = regexp.MustCompile(`  violations [1-9]`)

// tryDefaultRun reports whether "distlock chaos", with the bug, exits with the code for a
// violation. To save time, it interrupts a run whose progress shows one.
func tryDefaultRun(program string, m Mutant, flags []string) (reported bool, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	run := exec.CommandContext(ctx, program, append([]string{"chaos", "--report", ""}, flags...)...)
	run.Env = append(os.Environ(), bugVariable+"="+m.Name)
	output, err := run.StdoutPipe()
	if err == nil {
		err = run.Start()
	}
	if err != nil {
		return false, err
	}
	for lines, interrupted := bufio.NewScanner(output), false; lines.Scan(); {
		if !interrupted && progressWithViolations.MatchString(lines.Text()) {
			interrupted = run.Process.Signal(os.Interrupt) == nil
		}
	}
	const exitViolation = 1
	if err := run.Wait(); !errors.As(err, new(*exec.ExitError)) {
		return false, err
	}
	if ctx.Err() != nil {
		return false, errors.New("the run hangs")
	}
	return run.ProcessState.ExitCode() == exitViolation, nil
}
