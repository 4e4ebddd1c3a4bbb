package transport_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/transport"
)

func TestTheWindowKeepsTheBacklogOutOfASlowServer(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		s.takes(0, time.Millisecond)
		s.offer(50_000, 100*time.Millisecond, time.Second) // opens the window
		s.cost.Store(int64(5 * time.Millisecond))
		var backlog time.Duration
		measured := make(chan struct{})
		time.AfterFunc(7*time.Second, func() { backlog = s.backlogAfter(0); close(measured) })
		s.offer(800, 8*time.Second, time.Second)
		<-measured
		require.InDelta(t, 0.125, backlog.Seconds(), 0.075, "an eighth of the callers' time")
	})
}

func TestTheWindowOpensForADistantServer(t *testing.T) {
	for _, roundTrip := range []time.Duration{100 * time.Millisecond, 300 * time.Millisecond} {
		withServer(t, func(t *testing.T, s *server) {
			s.takes(0, roundTrip)
			s.offer(100, time.Second, time.Second)
			_, err := s.offer(int(400*time.Second/roundTrip), 5*time.Second, 6*roundTrip) // 400 in flight
			require.NoError(t, err, roundTrip)
		})
	}
}

func TestTheWindowOpensAgainAfterTheNetworkHasBecomeSlow(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		s.takes(0, time.Millisecond)
		s.offer(500, time.Second, time.Second)
		s.takes(0, 300*time.Millisecond)
		served, _ := s.offer(500, 20*time.Second, time.Second)
		require.Greater(t, served, 500*20*8/10)
	})
}

func TestPausesOfTheServerFailNoAttempt(t *testing.T) {
	for _, roundTrip := range []time.Duration{time.Millisecond, 50 * time.Millisecond} {
		withServer(t, func(t *testing.T, s *server) {
			s.takes(0, roundTrip)
			for i := range 4 {
				time.AfterFunc(time.Duration(1+i)*time.Second, func() { s.pause(600 * time.Millisecond) })
			}
			_, err := s.offer(2000, 5*time.Second, time.Second)
			require.NoError(t, err, roundTrip)
		})
	}
}

func TestADeadlineNearTheDistanceDoesNotCloseTheWindow(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		s.takes(0, 80*time.Millisecond)
		served, _ := s.offer(1000, 5*time.Second, 100*time.Millisecond)
		require.Greater(t, served, 5*250, "what a plain lock serves with 20 connections")
	})
}

func TestOneSlowAnswerInLightTrafficDoesNotCloseTheWindow(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		s.takes(0, 100*time.Millisecond)
		require.NoError(t, s.attempt(time.Second))
		s.pause(800 * time.Millisecond)
		require.NoError(t, s.attempt(time.Second))
		_, err := s.offer(100_000, time.Millisecond, 300*time.Millisecond)
		require.NoError(t, err)
	})
}

func TestOneHastyAttemptDoesNotHoldUpRenewals(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		s.takes(0, time.Millisecond)
		s.start(t).wait()
		s.takes(0, 50*time.Millisecond) // The master is further away now.
		require.Error(t, s.attempt(30*time.Millisecond))
		var last *call
		for range 2000 {
			last = newCall(t.Context())
			last.LeaseLeft = time.Minute
			s.Send(&last.Request)
		}
		_, took := last.wait()
		require.Less(t, took, time.Second)
	})
}

func TestLightTrafficOpensTheWindowAfterAnOverload(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		s.takes(0, 100*time.Millisecond)
		s.cost.Store(int64(20 * time.Millisecond))
		s.offer(100, 5*time.Second, time.Second)
		s.cost.Store(0)
		time.Sleep(5 * time.Second)
		for range 3 {
			require.NoError(t, s.attempt(time.Second))
		}
		_, err := s.offer(100_000, time.Millisecond, 300*time.Millisecond)
		require.NoError(t, err)
	})
}

func TestALongerRoundTripFailsNoAttemptThatHasFiveOfThem(t *testing.T) {
	const before, after = 150 * time.Millisecond, 500 * time.Millisecond
	for _, steps := range []time.Duration{1, 20} {
		withServer(t, func(t *testing.T, s *server) {
			s.takes(0, before)
			for step := range steps {
				time.AfterFunc(3*time.Second+step*before, func() { s.takes(0, before+(after-before)*(step+1)/steps) })
			}
			_, err := s.offer(400, 15*time.Second, 5*after)
			require.NoError(t, err, "in %d steps", steps)
		})
	}
}

func TestConfirmationsDoNotWaitForTheWindow(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		const lag = 500 * time.Millisecond
		s.replicas = transport.Replicas{Count: 1, Within: 2 * lag}
		s.takes(0, lag)
		for range 600 {
			s.start(t)
		}
		time.Sleep(lag * 3 / 2)
		require.Greater(t, s.commands.Load(), int64(400), "all but a rest that is too short for a pipeline")
	})
}

func TestAPauseOfASlowServerIsNotTakenForDistance(t *testing.T) {
	for _, rateBefore := range []int{190, 400} { // The capacity is 200.
		withServer(t, func(t *testing.T, s *server) {
			const deadline = 3 * time.Second
			s.cost.Store(int64(5 * time.Millisecond))
			time.AfterFunc(3*time.Second, func() { s.pause(s.backlogAfter(0) + time.Second) })
			backlog := make(chan time.Duration, 1)
			time.AfterFunc(9*time.Second, func() { backlog <- s.backlogAfter(0) })
			go s.offer(rateBefore, 3100*time.Millisecond, deadline)
			time.Sleep(3100 * time.Millisecond)
			s.offer(400, 7*time.Second, deadline)
			require.Less(t, <-backlog, deadline/4)
		})
	}
}

func TestAFlightThatOthersPassDuringItsLoginShowsNoDistance(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		const deadline = 3 * time.Second
		s.cost.Store(int64(5 * time.Millisecond))
		require.NoError(t, s.attempt(deadline))
		s.takes(600*time.Millisecond, 0)
		s.start(t)
		time.Sleep(time.Millisecond)
		s.takes(0, 0)
		backlog := make(chan time.Duration, 1)
		time.AfterFunc(4*time.Second, func() { backlog <- s.backlogAfter(0) })
		s.offer(800, 5*time.Second, deadline)
		require.Less(t, <-backlog, deadline/7)
	})
}

func TestAClosedWindowLearnsALongerDistance(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		s.cost.Store(int64(10 * time.Millisecond))
		time.AfterFunc(3*time.Second, func() { s.cost.Store(0); s.takes(0, 300*time.Millisecond) })
		served, _ := s.offer(200, 20*time.Second, time.Second)
		require.Greater(t, served, 200*20*7/10)
	})
}

func TestAnOverloadedServerThatSlowsDownIsNotTakenForDistant(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		const deadline = 4 * time.Second
		s.cost.Store(int64(3 * time.Millisecond))
		time.AfterFunc(3*time.Second, func() { s.cost.Store(int64(8 * time.Millisecond)) })
		backlog := make(chan time.Duration, 1)
		time.AfterFunc(9*time.Second, func() { backlog <- s.backlogAfter(0) })
		s.offer(600, 10*time.Second, deadline)
		require.Less(t, <-backlog, deadline/4)
	})
}

func TestRenewalsThatPassAClosedWindowDoNotStarveOtherRequests(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		for i := range 2000 {
			time.AfterFunc(2*time.Second+time.Duration(i)*15*time.Millisecond, func() {
				renewal := newCall(t.Context())
				renewal.Patience, renewal.LeaseLeft = 2*time.Second, 4*time.Second
				s.Send(&renewal.Request)
			})
		}
		s.cost.Store(int64(10 * time.Millisecond))
		go s.offer(200, 3*time.Second, time.Second) // closes the window
		time.Sleep(3 * time.Second)
		s.cost.Store(0)
		s.takes(0, 900*time.Millisecond)
		s.offer(20, 6*time.Second, 4*time.Second)
		_, err := s.offer(20, 10*time.Second, 4*time.Second)
		require.NoError(t, err)
	})
}

func TestAttemptsGetATurnWhileUrgentRenewalsFillTheWindow(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		s.cost.Store(int64(10 * time.Millisecond))
		require.NoError(t, s.attempt(time.Second))
		go s.renew(1000, 50*time.Millisecond, time.Second) // a backlog that the next ones keep up
		go s.renew(97, 8*time.Second, time.Second)
		_, err := s.offer(3, 6*time.Second, 2*time.Second)
		require.NoError(t, err)
	})
}

func TestAClosedWindowAheadOfALongQueueIsNoLightTraffic(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		s.cost.Store(int64(20 * time.Millisecond))
		require.NoError(t, s.attempt(time.Second))
		go s.offer(400, 8*time.Second, 200*time.Millisecond) // closes the window to eight
		time.Sleep(5 * time.Second)
		require.Less(t, s.longestBacklog(2*time.Second), 400*time.Millisecond)
	})
}

func TestLightTrafficShowsALongerDistanceThatCausesNoMiss(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		for _, roundTrip := range []time.Duration{time.Millisecond, 120 * time.Millisecond} {
			s.takes(0, roundTrip)
			require.NoError(t, s.attempt(time.Second))
		}
		_, err := s.offer(3000, 2*time.Second, time.Second)
		require.NoError(t, err)
	})
}
