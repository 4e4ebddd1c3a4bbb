package retry_test

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/lilith/distlock/internal/clock"
)

func TestMain(m *testing.M) {
	clock.IgnoreSuspends() // the tests run on virtual time
	goleak.VerifyTestMain(m)
}
