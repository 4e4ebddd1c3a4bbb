package transport_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestTheWaitForAPipelineIsABacklogOnlyIfTheServerIsLate(t *testing.T) {
	const quickest, waited = 100 * time.Millisecond, 80 * time.Millisecond
	backlogs := map[time.Duration]time.Duration{quickest: 0, 110 * time.Millisecond: 0, 130 * time.Millisecond: waited}
	for latest, want := range backlogs {
		withServer(t, func(t *testing.T, s *server) {
			for _, roundTrip := range []time.Duration{quickest, latest} {
				s.takes(0, roundTrip)
				require.NoError(t, s.attempt(time.Second))
			}
			for range 9 { // one more than there may be flights
				s.start(t)
				synctest.Wait()
			}
			time.Sleep(waited)
			require.Equal(t, want, s.Backlog("job"), "after a round trip of %v", latest)
		})
	}
}
