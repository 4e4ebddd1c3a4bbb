package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// A runner tries mutants in one module.
type runner struct {
	root     string
	dir      string            // has the edited files and the programs
	programs map[string]string // by package
	passes   map[string]bool   // tests that have passed without a bug
}

// newRunner returns a runner that can try the given mutants.
func newRunner(root string, mutants []Mutant) (*runner, error) {
	files, err := plant(root, mutants)
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp("", "mutants")
	if err != nil {
		return nil, err
	}
	r := &runner{root, dir, make(map[string]string), make(map[string]bool)}
	if err := r.writeOverlay(files); err != nil {
		r.close()
		return nil, err
	}
	return r, nil
}

func (r *runner) close() { _ = os.RemoveAll(r.dir) }

func (r *runner) overlay() string { return filepath.Join(r.dir, "overlay.json") }

// writeOverlay writes the edited files, and their list for "go build -overlay".
func (r *runner) writeOverlay(files map[string]string) error {
	copies := make(map[string]string)
	for name, text := range files {
		copies[name] = filepath.Join(r.dir, strings.ReplaceAll(name, "/", "-"))
		if err := os.WriteFile(copies[name], []byte(text), 0o600); err != nil {
			return err
		}
	}
	data, err := json.Marshal(map[string]map[string]string{"Replace": copies})
	return errors.Join(err, os.WriteFile(r.overlay(), data, 0o600))
}

// compile returns the program that a go command makes of pkg and the bugs. It runs the command once.
func (r *runner) compile(pkg string, command ...string) (program string, err error) {
	if program, done := r.programs[pkg]; done {
		return program, nil
	}
	program = filepath.Join(r.dir, fmt.Sprint("program", len(r.programs)))
	const quickly = "-gcflags=github.com/lilith/distlock/...=-l -dwarf=false" // in a third of the time
	cmd := exec.Command("go", append(command, quickly, "-overlay="+r.overlay(), "-o", program, pkg)...)
	cmd.Dir = r.root
	if output, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("%s does not compile with the bugs; --only tries one alone:\n%s", pkg, output)
	}
	r.programs[pkg] = program
	return program, nil
}

// try reports whether the mutant's test fails with the bug. It is an error if the test does not pass
// without the bug, if the bug does not compile, or if the test comes to no result.
func (r *runner) try(m Mutant) (killed bool, err error) {
	pkg, name, _ := strings.Cut(m.Test, " ")
	program, err := r.compile(pkg, "test", "-c", "-vet=off", "-tags=integration")
	if err != nil {
		return false, err
	}
	if !r.passes[m.Test] {
		if output, err := r.runTest(program, pkg, name, ""); err != nil || !strings.Contains(output, "--- PASS: "+name+" ") {
			return false, fmt.Errorf("%s does not pass without the bug:\n%s", m.Test, output)
		}
		r.passes[m.Test] = true
	}
	output, err := r.runTest(program, pkg, name, m.Name)
	if !strings.Contains(output, "=== RUN") {
		return false, fmt.Errorf("%s did not start:\n%s", m.Test, output)
	}
	if strings.Contains(output, "Error compiling script") {
		return false, fmt.Errorf("the script does not compile:\n%s", output)
	}
	exit, failed := errors.AsType[*exec.ExitError](err)
	if strings.Contains(output, "panic: test timed out") || failed && !exit.Exited() {
		return false, fmt.Errorf("%s hangs or was killed, which a busy machine can cause too:\n%s", m.Test, output)
	}
	return failed, nil
}

// runTest runs one test or subtest, with the named bug or with none.
func (r *runner) runTest(program, pkg, name, bug string) (string, error) {
	cmd := exec.Command(program, "-test.v", "-test.failfast", "-test.timeout=10m",
		"-test.run=^"+strings.ReplaceAll(name, "/", "$/^")+"$")
	cmd.Dir = filepath.Join(r.root, pkg)
	cmd.Env = append(os.Environ(), bugVariable+"="+bug, "DISTLOCK_SEED=1", "DISTLOCK_SEEDS=50") // enough to cover the simulated faults
	output, err := cmd.CombinedOutput()
	return string(output), err
}
