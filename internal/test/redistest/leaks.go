package redistest

import (
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
)

// Close closes a Locker. On a busy machine a request may outlast the two seconds that Close waits. Any other error fails
// the test.
func Close(tb testing.TB, locker io.Closer) {
	tb.Helper()
	began := time.Now()
	if err := locker.Close(); err != nil {
		require.Greater(tb, time.Since(began), time.Second, err)
	}
}

// VerifyNoLeaks runs the tests of a package, and fails if goroutines are left after a minute. go-redis dials for a
// second after its client is closed, and on a busy machine the library needs many seconds to fail the requests of a full queue.
func VerifyNoLeaks(m *testing.M, options ...goleak.Option) {
	goleak.VerifyTestMain(Patient(m, options...), options...)
}

// Patient returns m with the wait of [VerifyNoLeaks], for a TestMain that needs goleak.Cleanup.
func Patient(m *testing.M, options ...goleak.Option) goleak.TestingM { return patientMain{m, options} }

type patientMain struct {
	*testing.M
	options []goleak.Option
}

// Run implements goleak.TestingM.
func (m patientMain) Run() int {
	code := m.M.Run()
	for end := time.Now().Add(time.Minute); time.Now().Before(end); {
		if goleak.Find(m.options...) == nil { // which tries for about a second
			break
		}
	}
	return code
}
