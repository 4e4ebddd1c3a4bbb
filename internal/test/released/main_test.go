//go:build integration

package released_test

import (
	"flag"
	"os"
	"testing"

	"github.com/lilith/distlock/internal/test/redistest"
)

// buildDir has the programs that the tests build.
var buildDir string

func TestMain(m *testing.M) {
	_ = flag.Set("test.parallel", "8") // the tests mostly wait
	var err error
	if buildDir, err = os.MkdirTemp("", "distlock-released"); err != nil {
		panic(err)
	}
	code := m.Run()
	_ = os.RemoveAll(buildDir)
	os.Exit(code)
}

// startDeployment starts the real servers of a kind of deployment.
func startDeployment(t *testing.T, kind string) *deployment {
	switch kind {
	case quorum:
		nodes := redistest.StartN(t, 3)
		return newDeployment(t, kind, nodes[0].Addr(), nodes[1].Addr(), nodes[2].Addr())
	case cluster:
		return newDeployment(t, kind, redistest.StartCluster(t, 1, 0).Nodes[0].Addr())
	}
	master := redistest.Start(t)
	switch kind {
	case guarded:
		redistest.Start(t).Follow(master)
	case promoted:
		master.Follow(redistest.Start(t))
		master.Do("REPLICAOF", "NO", "ONE")
	}
	return newDeployment(t, kind, master.Addr())
}
