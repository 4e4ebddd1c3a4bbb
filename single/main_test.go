package single_test

import (
	"flag"
	"testing"

	"github.com/lilith/distlock/internal/test/redistest"
)

func TestMain(m *testing.M) {
	_ = flag.Set("test.parallel", "8") // the tests mostly wait
	redistest.VerifyNoLeaks(m)
}
