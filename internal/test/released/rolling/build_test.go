package rolling_test

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"go.uber.org/goleak"
)

// The versions: the working tree, and the released commits, named for the format of their keys.
const (
	current = "current"
	format1 = "ac75b9d"
	format2 = "83829cb" // adds owners and Once
	format3 = "cb0c885" // adds permits, readers and leases that move
	later   = "a012ded" // still format 3
	latest  = "8107580" // the same, with fencing counters that expire after minutes
)

var (
	released     = []string{format1, format2, format3, later, latest}
	sinceFormat2 = released[1:]
	sinceFormat3 = released[2:]
)

var buildDir string

func TestMain(m *testing.M) {
	_ = flag.Set("test.parallel", "8") // the tests mostly wait
	var err error
	if buildDir, err = os.MkdirTemp("", "distlock-rolling"); err != nil {
		panic(err)
	}
	goleak.VerifyTestMain(m, goleak.Cleanup(func(code int) {
		_ = os.RemoveAll(buildDir)
		os.Exit(code)
	}))
}

const root = "../../../.."

// buildWorkers builds the worker of each version, once for all tests.
var buildWorkers = sync.OnceValue(func() error {
	err := run(root, "go", "build", "-o", workerPath(current), "./internal/test/released/rolling/worker")
	for _, commit := range released {
		err = errors.Join(err, buildReleased(commit))
	}
	return err
})

func workerPath(version string) string { return filepath.Join(buildDir, version) }

// buildReleased builds this tree's worker with the library of a commit.
func buildReleased(commit string) error {
	source := workerPath(commit) + "-source"
	if err := run(root, "git", "archive", "--output", source+".tar", commit); err != nil {
		return fmt.Errorf("the history lacks commit %s; in a shallow clone, run git fetch --unshallow: %w", commit, err)
	}
	tags := ""
	if commit == format1 || commit == format2 {
		tags = "before_format3"
	}
	return errors.Join(
		os.CopyFS(filepath.Join(source, "worker"), os.DirFS("worker")),
		run(source, "tar", "-xf", source+".tar"),
		run(source, "go", "build", "-tags", tags, "-o", workerPath(commit), "./worker"),
	)
}

func run(dir, name string, args ...string) error {
	cmd := exec.Command(name, args...)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s %v: %w\n%s", name, args, err, out)
	}
	return nil
}
