package transport_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/transport"
)

func TestARequestOnADeadConnectionIsCopiedAfterAProbe(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		s.takes(0, forever)
		c := s.start(t)
		synctest.Wait()
		s.takes(0, timeout/2)
		res, took := c.wait()
		require.NoError(t, res.Err)
		require.Equal(t, transport.Copied, res.Delivery)
		require.Equal(t, 2*timeout, took, "one until the probe, and two round trips")
		require.EqualValues(t, 1, s.probes.Load())
	})
}

func TestAPauseOfTheServerCausesNoCopy(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		s.pause(3 * timeout)
		s.takes(0, 10*time.Millisecond)
		c := s.start(t)
		time.Sleep(timeout / 2)
		s.takes(0, time.Millisecond) // so the probe is answered a moment before the request
		res, _ := c.wait()
		require.NoError(t, res.Err)
		require.Equal(t, transport.Answered, res.Delivery)
		require.EqualValues(t, 1, s.probes.Load())
	})
}

func TestTheQueueWaitsWhileAnAnswerIsOverdue(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		s.pause(time.Minute)
		s.start(t)
		time.Sleep(timeout)
		for range 100 {
			require.Error(t, s.attempt(10*time.Millisecond))
		}
		time.Sleep(time.Minute)
		require.EqualValues(t, 1, s.commands.Load())
	})
}

func TestAServerThatStaysSlowIsProbedOnce(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		s.takes(0, timeout*3/2)
		for range 10 {
			res, _ := s.start(t).wait()
			require.NoError(t, res.Err)
		}
		require.EqualValues(t, 10, s.commands.Load())
		require.EqualValues(t, 1, s.probes.Load())
	})
}

func TestProbesGoOnlyWhileARequestCanGainFromThem(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		s.takes(0, forever)
		s.start(t)
		time.Sleep(time.Minute)
		require.EqualValues(t, 1, s.probes.Load())
		s.takes(0, time.Millisecond)
		res, took := s.start(t).wait()
		require.NoError(t, res.Err)
		require.Equal(t, 2*time.Millisecond, took)
	})
}

func TestALateAnswerIsNoSecondResult(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		s.takes(0, time.Minute)
		c := s.start(t)
		synctest.Wait()
		s.takes(0, time.Millisecond)
		res, _ := c.wait()
		require.NoError(t, res.Err)
		time.Sleep(time.Minute) // Receive would panic.
		require.EqualValues(t, 2, s.commands.Load())
	})
}

func TestOneProbeFreesFlightsThatHaveLeftOneAfterTheOther(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		s.takes(0, forever)
		var calls []*call
		for range 2 {
			calls = append(calls, s.start(t))
			time.Sleep(2 * time.Millisecond)
		}
		s.takes(0, time.Millisecond)
		time.Sleep(2*timeout + 10*time.Millisecond)
		for _, c := range calls {
			require.Len(t, c.result, 1)
		}
	})
}
