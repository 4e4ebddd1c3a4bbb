package quorum_test

import (
	"flag"
	"testing"

	"github.com/redis/go-redis/v9/logging"

	"github.com/lilith/distlock/internal/test/redistest"
)

func TestMain(m *testing.M) {
	_ = flag.Set("test.parallel", "10") // the tests mostly wait
	logging.Disable()                   // go-redis logs each unreachable node
	redistest.VerifyNoLeaks(m)
}
