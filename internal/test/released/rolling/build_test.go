//go:build integration

package rolling_test

import (
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"go.uber.org/goleak"
)

// The versions: the working tree, the last release, and a commit of each stored format.
const (
	current = "current"
	release = "43241fbc"
	format1 = "ac75b9d"
	format2 = "83829cb"  // adds owners and Once
	format3 = "cb0c885"  // adds permits and readers
	format4 = "20d5a66"  // adds the marker of the failover guard
	format5 = "43241fbc" // adds the marker of a promotion
)

var (
	formats     = []string{format1, format2, format3, format4, format5}
	allEarlier  = slices.Compact(append(slices.Clone(formats), release)) // the release may be the last format's commit
	lastRelease = []string{release}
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
	err := run(root, "go", "build", "-tags=integration", "-o", workerPath(current), "./internal/test/released/rolling/worker")
	for _, commit := range allEarlier {
		err = errors.Join(err, buildEarlier(commit))
	}
	return err
})

func workerPath(version string) string { return filepath.Join(buildDir, version) }

// buildEarlier builds this tree's worker with the library of a commit.
func buildEarlier(commit string) error {
	worker, err := filepath.Abs("worker")
	if err != nil {
		return err
	}
	source, err := checkOut(commit)
	if err != nil {
		return err
	}
	const quickly = "-gcflags=github.com/lilith/distlock/...=-l -dwarf=false" // in a third of the time
	args := []string{"build", quickly, "-ldflags=-w", "-o", workerPath(commit), filepath.Join(worker, "main.go")}
	if commit != format1 && commit != format2 {
		args = append(args, filepath.Join(worker, "format3.go"))
	}
	return run(source, "go", args...)
}

// checkOut returns a folder with the files of a commit. It stays in the user's cache, because Go's build
// cache serves only a build in the same folder.
func checkOut(commit string) (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		cache = buildDir
	}
	source := filepath.Join(cache, "distlock", commit)
	if _, err := os.Stat(source); err == nil {
		return source, nil
	}
	archive, partial := workerPath(commit)+".tar", fmt.Sprint(source, "-", os.Getpid())
	if err := run(root, "git", "archive", "--output", archive, commit); err != nil {
		return "", fmt.Errorf("the history lacks commit %s; in a shallow clone, run git fetch --unshallow: %w", commit, err)
	}
	defer os.RemoveAll(partial)
	if err := errors.Join(os.MkdirAll(partial, 0o750), run(partial, "tar", "-xf", archive)); err != nil {
		return "", err
	}
	if err := os.Rename(partial, source); !errors.Is(err, fs.ErrExist) { // another run may have been quicker
		return source, err
	}
	return source, nil
}

func run(dir, name string, args ...string) error {
	cmd := exec.Command(name, args...)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s %v: %w\n%s", name, args, err, out)
	}
	return nil
}
