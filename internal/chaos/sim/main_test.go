package sim_test

import (
	"flag"
	"testing"

	"github.com/redis/go-redis/v9/logging"
	"go.uber.org/goleak"

	"github.com/lilith/distlock/chaos"
)

func TestMain(m *testing.M) {
	chaos.Worker()                     // The table of faults starts clients in processes.
	logging.Disable()                  // Connections to nodes fail on purpose.
	_ = flag.Set("test.parallel", "8") // The tests on real nodes mostly wait.
	goleak.VerifyTestMain(m)
}
