package play

import (
	"testing"

	"github.com/redis/go-redis/v9/logging"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/lilith/distlock/internal/test/compare"
	"github.com/lilith/distlock/internal/test/redistest"
)

func TestMain(m *testing.M) {
	logging.Disable()
	goleak.VerifyTestMain(m)
}

// playWith plays a situation with the given program, or with its own if that is nil.
func playWith(t *testing.T, situation string, program func(*world)) (figures compare.Figures) {
	s, err := Parse(situation)
	require.NoError(t, err)
	if program == nil {
		program = programOf(s)
	}
	redistest.Virtual(t, func(*testing.T) { figures = newWorld(s, 0).run(program) })
	return figures
}
