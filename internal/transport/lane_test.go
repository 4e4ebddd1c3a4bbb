package transport_test

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/test/tier"
	"github.com/lilith/distlock/internal/transport"
)

func TestTimeInTheQueueDoesNotCountWhileTheServerAnswers(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		s.takes(0, timeout/2)
		var last *call
		for range 20_000 {
			last = s.start(t)
		}
		res, took := last.wait()
		require.NoError(t, res.Err)
		require.Greater(t, took, 4*timeout)
		require.EqualValues(t, 20_000, s.commands.Load())
	})
}

func TestAHungServerHoldsABoundedNumberOfRequests(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		s.takes(0, forever)
		var calls []*call
		for range 30_000 {
			calls = append(calls, s.start(t)) // nobody waits, as for a minority
			time.Sleep(time.Millisecond)
		}
		time.Sleep(4 * timeout)
		pending := 0
		for _, c := range calls {
			pending += 1 - len(c.result)
		}
		require.LessOrEqual(t, s.inFlight.Load(), int64(10+poolSize*2/3), "a third of the main pool is the program's")
		require.Contains(t, []int64{1, 2}, s.plain.Load(), "only lone requests use the main pool")
		require.Less(t, pending, 128+40, "the others have waited in the queue, and were dropped there")
		require.True(t, s.Close(0), "no answer is expected")
	})
}

func TestARequestThatIsGivenUpInTheQueueIsNeverSent(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		s.takes(0, time.Millisecond)
		for range 2 { // as many flights as a nearby server gets
			s.start(t)
			synctest.Wait()
		}
		c := s.start(t)
		require.Equal(t, transport.NotSent, c.GiveUp(context.Canceled).Delivery)
		require.Equal(t, transport.NotSent, (<-c.result).Delivery)
		require.True(t, s.Close(time.Second))
		require.EqualValues(t, 2, s.commands.Load())
	})
}

func TestForgottenRequestsBuildNoLongQueue(t *testing.T) {
	tier.Heavy(t)
	withServer(t, func(t *testing.T, s *server) {
		s.takes(0, timeout/2)
		for range 60_000 {
			s.start(t).Unawaited()
		}
		res, took := s.start(t).wait()
		require.NoError(t, res.Err)
		require.Less(t, took, 5*timeout)
	})
}

func TestDeadConnectionsDoNotHoldUpAServerThatAnswers(t *testing.T) {
	for _, replicas := range []transport.Replicas{{}, {Count: 1, Within: timeout}} {
		withServer(t, func(t *testing.T, s *server) {
			s.replicas = replicas
			s.takes(0, forever)
			for range 15 {
				s.start(t)
				time.Sleep(time.Second)
			}
			s.takes(0, time.Millisecond)
			s.start(t)
			time.Sleep(2 * time.Second) // for the next probe
			for range 20 {
				res, took := s.start(t).wait()
				require.NoError(t, res.Err)
				require.Less(t, took, 10*time.Millisecond)
			}
		})
	}
}

func TestWaitsForReplicasStayWithinThePoolForPipelines(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		s.takes(0, 3*time.Second)
		for i := range 1000 {
			s.replicas = transport.Replicas{Count: 1, Within: 3*time.Second + time.Duration(i)}
			s.start(t)
			time.Sleep(10 * time.Millisecond)
			require.LessOrEqual(t, s.inFlight.Load(), int64(8))
		}
	})
}

func TestASlowAnswerHardlyDelaysTheNextRequest(t *testing.T) {
	for name, c := range map[string]struct {
		roundTrip, delay time.Duration
		slow             int
	}{
		"a distant server":                    {time.Millisecond, 0, 7},
		"a nearby server":                     {100 * time.Microsecond, 0, 2},
		"a nearby server, three slow answers": {100 * time.Microsecond, 5 * time.Millisecond, 3},
	} {
		t.Run(name, func(t *testing.T) {
			withServer(t, func(t *testing.T, s *server) {
				s.takes(0, c.roundTrip)
				s.start(t).wait()
				s.takes(0, timeout/2)
				for range c.slow {
					s.start(t)
					synctest.Wait()
				}
				s.takes(0, c.roundTrip)
				res, took := s.start(t).wait()
				require.NoError(t, res.Err)
				require.Equal(t, c.roundTrip+c.delay, took)
			})
		})
	}
}

func TestManyCallersOfADistantServerWaitLittleForAFlight(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		const callers, requests, roundTrip = 64, 100, time.Millisecond
		s.takes(0, roundTrip)
		s.start(t).wait()
		began := time.Now()
		var all sync.WaitGroup
		for i := range callers {
			all.Go(func() {
				for range requests {
					time.Sleep(time.Duration(i+1) * time.Microsecond) // callers of one pipeline return one after the other
					s.start(t).wait()
				}
			})
		}
		all.Wait()
		require.Less(t, time.Since(began)/requests, roundTrip*3/2)
	})
}
