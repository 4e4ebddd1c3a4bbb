package contest_test

import (
	"testing"

	"github.com/redis/go-redis/v9/logging"
	"go.uber.org/goleak"

	"github.com/lilith/distlock/bench/internal/contest"
	"github.com/lilith/distlock/bench/internal/server"
)

func TestMain(m *testing.M) {
	server.Relay()
	contest.Caller()
	logging.Disable() // go-redis would log each timeout on a node that a workload suspends
	goleak.VerifyTestMain(m)
}
