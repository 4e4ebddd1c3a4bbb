// Package docs_test runs the code and the commands of README.md and of the pages in docs/.
//
//   - A Go block is copied verbatim from the test file of its page, or from a program in recipes/,
//     which programs_test.go runs. The tutorial's program and its unit test are saved as main.go and
//     main_test.go for the commands that follow them.
//   - A shell block, marked sh, runs unchanged: see commands_test.go.
//   - A crontab also runs against servers that are down: see crontab_test.go.
//   - The command of the Kubernetes manifest runs: see kubernetes_test.go.
//   - The SQL blocks run on SQLite: see fencing_test.go.
//   - Links are followed: see pages_test.go.
//
// It is a module of its own, so that users and the other tests do not compile SQLite.
package docs_test

import (
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) {
	// Some examples do not close their Locker, whose goroutines then end when they have been idle for a while.
	goleak.VerifyTestMain(m, goleak.IgnoreTopFunction("github.com/lilith/distlock/internal/transport.(*queue).work"))
}
