package transport_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestCloseWaitsBetweenTheStepsOfACall(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		s.takes(0, time.Millisecond)
		s.Go(func() {
			for range 2 {
				time.Sleep(10 * time.Millisecond)
				<-s.start(t).result
			}
		})
		require.True(t, s.Close(time.Second))
		require.EqualValues(t, 2, s.commands.Load())
	})
}

func TestCloseDoesNotWaitForAStepOnAHungServer(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		s.takes(0, forever)
		s.Go(func() { <-s.start(t).result })
		time.Sleep(2 * timeout)
		require.True(t, s.Close(0))
	})
}
