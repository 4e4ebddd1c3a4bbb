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
	root   string
	passes map[string]bool // tests that have passed without a bug
}

func newRunner(root string) *runner { return &runner{root, make(map[string]bool)} }

// try reports whether the mutant's test fails with the bug. It is an error if the test does not pass
// without the bug, or if the bug does not compile.
func (r *runner) try(m Mutant) (killed bool, err error) {
	pkg, name, _ := strings.Cut(m.Test, " ")
	if !r.passes[m.Test] {
		if output, err := r.goTest(pkg, name, ""); err != nil || !strings.Contains(output, "--- PASS: "+name+" ") {
			return false, fmt.Errorf("%s does not pass without the bug:\n%s", m.Test, output)
		}
		r.passes[m.Test] = true
	}
	dir, err := os.MkdirTemp("", "mutant")
	if err != nil {
		return false, err
	}
	defer os.RemoveAll(dir)
	overlay, err := r.writeOverlay(m, dir)
	if err != nil {
		return false, err
	}
	output, err := r.goTest(pkg, name, overlay)
	if !strings.Contains(output, "=== RUN") {
		return false, fmt.Errorf("%s did not start:\n%s", m.Test, output)
	}
	if strings.Contains(output, "Error compiling script") {
		return false, fmt.Errorf("the script does not compile:\n%s", output)
	}
	return err != nil, nil
}

// writeOverlay writes the edited file into dir, and returns the name of a file for "go test -overlay".
func (r *runner) writeOverlay(m Mutant, dir string) (string, error) {
	text, err := m.plant(r.root)
	if err != nil {
		return "", err
	}
	edited, overlay := filepath.Join(dir, "edited"), filepath.Join(dir, "overlay.json")
	data, err := json.Marshal(map[string]map[string]string{"Replace": {m.File: edited}})
	return overlay, errors.Join(err, os.WriteFile(edited, []byte(text), 0o600), os.WriteFile(overlay, data, 0o600))
}

// goTest runs one test or subtest. A test that hangs fails by the timeout.
func (r *runner) goTest(pkg, name, overlay string) (string, error) {
	cmd := exec.Command("go", "test", "-v", "-count=1", "-failfast", "-vet=off", "-timeout=3m", "-overlay="+overlay,
		"-run=^"+strings.ReplaceAll(name, "/", "$/^")+"$", pkg)
	cmd.Dir = r.root
	cmd.Env = append(os.Environ(), "DISTLOCK_REDIS=require", "DISTLOCK_SEED=1", "DISTLOCK_SEEDS=200", "DISTLOCK_PAIRS=1")
	output, err := cmd.CombinedOutput()
	return string(output), err
}
