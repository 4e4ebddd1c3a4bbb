package server_test

import (
	"flag"
	"testing"

	"github.com/redis/go-redis/v9/logging"

	"github.com/lilith/distlock/internal/test/redistest"
)

func TestMain(m *testing.M) {
	logging.Disable()                  // connections to nodes fail on purpose
	_ = flag.Set("test.parallel", "8") // the tests mostly wait
	redistest.VerifyNoLeaks(m)
}
