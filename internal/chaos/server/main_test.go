//go:build integration

package server_test

import (
	"flag"
	"os"
	"testing"

	"github.com/redis/go-redis/v9/logging"

	"github.com/lilith/distlock/internal/test/redistest"
)

func TestMain(m *testing.M) {
	_ = os.Setenv("DISTLOCK_REDIS", "require") // or chaos.Processes would skip
	logging.Disable()                          // connections to nodes fail on purpose
	_ = flag.Set("test.parallel", "8")         // the tests mostly wait
	redistest.VerifyNoLeaks(m)
}
