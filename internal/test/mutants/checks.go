package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/rig/redisserver"
)

const (
	parallelTrials = 6  // Runs in real time mostly wait.
	maxTrials      = 8  // A short run can miss a bug, above all while a busy machine relaxes the checks.
	seedsPerTrial  = 10 // The simulation stops at the first of them that has a violation.
)

// A trial is one run of a mode. It is a control if it has no bug.
type trial struct {
	mode         mode
	bug, options string
	seed         int
}

// findings are what a trial has reported.
type findings struct {
	violations []history.Violation
	unchecked  map[string]string
}

// A prover makes checks fail.
type prover struct {
	dir           string
	command, test string   // the programs with the bugs
	trials        sync.Map // the function that returns the findings of each trial
}

// proveChecks prints a line for each check in each mode, and returns the exit code.
func (r *runner) proveChecks(rows []check) (exit int) {
	p := &prover{dir: r.dir}
	var err error
	p.command, err = r.compile("./cmd/distlock", "build")
	if err == nil {
		p.test, err = r.compile("./internal/test/mutants", "test", "-c", "-vet=off", "-tags=integration")
	}
	if err != nil {
		fmt.Println("ERROR    ", err)
		return 2
	}
	var mu sync.Mutex
	var cells errgroup.Group
	cells.SetLimit(parallelTrials)
	for _, m := range modes {
		for _, c := range rows {
			cells.Go(func() error {
				result, ok, err := p.prove(c, m)
				mu.Lock()
				defer mu.Unlock()
				if err != nil {
					result, exit = "ERROR: "+err.Error(), 2
				} else if !ok {
					exit = max(exit, 1)
				}
				fmt.Printf("%-4s %-11s %s\n", c.invariant, m, result)
				return nil
			})
		}
	}
	_ = cells.Wait()
	return exit
}

// prove reports whether a mode does what the table says about a check.
func (p *prover) prove(c check, m mode) (result string, ok bool, err error) {
	control, bug := trial{mode: m, seed: 1}, c.bug
	if m == verified {
		bug = cmp.Or(c.verifyBug, bug)
	} else if m != simulated {
		control.options = c.options
	}
	reason, isUnable := c.unable[m]
	result, ok = "not checked: "+reason, true
	if !isUnable {
		result, ok, err = p.provoke(c.invariant, bug, control)
	}
	// The control comes last, so that the cells that share it do not all wait for it at the start.
	clean, controlErr := p.runOnce(control)
	switch {
	case err != nil || controlErr != nil:
		return "", false, errors.Join(err, controlErr)
	case len(clean.violations) > 0:
		return "", false, fmt.Errorf("the run without a bug has a violation: %+v", clean.violations[0])
	case isUnable && m != verified && clean.unchecked[c.invariant] == "":
		return `MISSING from "unchecked" in the report, although ` + reason, false, nil
	}
	return result, ok, nil
}

// provoke repeats a trial with the bug and new seeds until it reports a violation of the invariant.
func (p *prover) provoke(invariant, bug string, t trial) (result string, ok bool, err error) {
	var reported []string
	t.bug = bug
	for i := range maxTrials {
		found, err := p.runOnce(t)
		if err != nil {
			return "", false, err
		}
		for _, v := range found.violations {
			reported = append(reported, v.Invariant)
		}
		if slices.Contains(reported, invariant) {
			return fmt.Sprintf("found %s in run %d", bug, i+1), true, nil
		}
		t.seed += seedsPerTrial
	}
	slices.Sort(reported)
	return fmt.Sprintf("MISSED %s in %d runs, which reported %v", bug, maxTrials, slices.Compact(reported)), false, nil
}

// runOnce returns the findings of a trial. Cells that need the same trial share one run.
func (p *prover) runOnce(t trial) (findings, error) {
	run, _ := p.trials.LoadOrStore(t, sync.OnceValues(func() (findings, error) {
		if t.mode == verified {
			return p.runVerify(t.bug)
		}
		return p.runChaos(t)
	}))
	return run.(func() (findings, error))()
}

// runChaos runs "distlock chaos" and reads its JSON report.
func (p *prover) runChaos(t trial) (findings, error) {
	dir, err := os.MkdirTemp(p.dir, "trial")
	if err != nil {
		return findings{}, err
	}
	options := "--nodes 1 --plain"
	switch t.mode {
	case processes:
		options += " --processes"
	case servers:
		server, err := redisserver.Start(redisserver.Options{Dir: dir})
		if err != nil {
			return findings{}, err
		}
		defer server.Close()
		options = "--node " + server.Addr()
		if t.options != aimed {
			options += " --allow-destructive" // The fault noscript deletes the server's scripts.
		}
	case simulated:
		options = "--simulate --jobs 1 --seeds " + strconv.Itoa(seedsPerTrial)
	}
	args := strings.Fields(fmt.Sprintf("chaos --seed %d %s %s", t.seed, options, t.options))
	output, exit := execute(t.bug, p.command, append(args, "--report", filepath.Join(dir, "report.html"))...)
	var report struct {
		Conclusion string
		Stopped    string
		Verdict    history.Verdict
		Unchecked  map[string]string
	}
	data, err := os.ReadFile(filepath.Join(dir, "report.json"))
	if err == nil {
		err = json.Unmarshal(data, &report)
	}
	if exit == 2 && report.Conclusion == "inconclusive" && report.Stopped == "" {
		exit = 0 // A trial is short, and on a busy machine it gets too little done for a verdict.
	}
	if err != nil || exit != min(len(report.Verdict.Violations), 1) {
		err = errors.Join(err, fmt.Errorf("%v with the bug %q exited with %d:\n%s", args, t.bug, exit, output))
	}
	return findings{report.Verdict.Violations, report.Unchecked}, err
}

var violationOfVerify = regexp.MustCompile(`invariant (I\d+) .* is violated at .*\n\s*(.*)`)

// runVerify runs a correct program under chaos.Verify and reads the message of its test.
func (p *prover) runVerify(bug string) (found findings, err error) {
	output, exit := execute(bug, p.test, "-test.run=^TestACorrectProgramIsVerified$")
	if exit == 0 {
		return found, nil
	}
	for _, match := range violationOfVerify.FindAllStringSubmatch(output, -1) {
		found.violations = append(found.violations, history.Violation{Invariant: match[1], Text: match[2]})
	}
	if found.violations == nil {
		return found, fmt.Errorf("the program failed without a violation:\n%s", output)
	}
	return found, nil
}

// execute runs a program with the named bug or with none. The exit code is -1 if the program
// does not start or hangs.
func execute(bug, program string, args ...string) (output string, exit int) {
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Env = append(os.Environ(), bugVariable+"="+bug)
	cmd.WaitDelay = 10 * time.Second // The children of a killed run may keep its output open.
	text, err := cmd.CombinedOutput()
	if err != nil {
		text = fmt.Append(text, err)
	}
	return string(text), cmd.ProcessState.ExitCode()
}
