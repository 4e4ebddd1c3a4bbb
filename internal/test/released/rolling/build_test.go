//go:build integration && long

package rolling_test

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/lilith/distlock/internal/test/released/worker"
)

const (
	current = worker.Current
	release = worker.Release
)

var (
	buildDir string
	programs = make(map[string]string) // the path of each version's worker
)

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

// buildWorkers builds the worker of both versions, once for all tests.
var buildWorkers = sync.OnceValue(func() error {
	var currentErr, releaseErr error
	programs[current], currentErr = worker.Build(current, buildDir)
	programs[release], releaseErr = worker.Build(release, buildDir)
	return errors.Join(currentErr, releaseErr)
})

// start starts a worker of a version that polls at the given interval.
func (s *servers) start(t *testing.T, version string, poll time.Duration, flags ...string) *worker.Process {
	t.Helper()
	flags = append(flags, "-poll", poll.String(), fmt.Sprintf("-cluster=%t", s.cluster))
	return worker.Start(t, programs[version], s.addrs(), flags...)
}
