// Package docs_test runs the code and the commands of README.md and of the pages in docs/.
//
//   - A Go block is copied verbatim from a test of this module. The README's program runs in a module
//     outside the checkout.
//   - A shell block, marked sh, runs on servers of the test: see commands_test.go.
//   - Each recipe of production.md and quorum.md runs on servers with its own settings: see recipes_test.go.
//   - A crontab also runs against servers that are down: see crontab_test.go.
//   - The command of the CronJob runs: see kubernetes_test.go.
//   - The Deployments of kubernetes.md go through a rolling update and faults: see kubernetes_leader_test.go.
//   - The SQL blocks run on SQLite: see fencing_test.go.
//   - Links are followed: see pages_test.go.
//
// It is a module of its own, so that users and the other tests do not compile SQLite.
package docs_test

import (
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }
