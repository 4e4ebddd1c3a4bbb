package transport_test

import (
	"context"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/health"
	"github.com/lilith/distlock/internal/test/tier"
	"github.com/lilith/distlock/internal/transport"
)

func TestRenewalsGoFirstButLetOtherRequestsTimeOut(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		s.takes(0, timeout/2)
		renew := func(expires time.Duration) *call {
			c := newCall(t.Context())
			c.Patience, c.LeaseLeft = forever, expires
			s.Send(&c.Request)
			return c
		}
		for range 20_000 {
			renew(time.Minute)
		}
		ordinary := s.start(t)
		res, took := renew(time.Second).wait()
		require.NoError(t, res.Err)
		require.LessOrEqual(t, took, timeout)
		res, took = ordinary.wait()
		require.ErrorIs(t, res.Err, health.ErrOverloaded)
		require.Less(t, took, 4*timeout)
	})
}

func TestAFloodOfAttemptsLeavesRoomForRenewals(t *testing.T) {
	tier.Heavy(t)
	withServer(t, func(t *testing.T, s *server) {
		s.takes(0, timeout/2)
		var last *call
		for range 70_000 {
			last = newCall(t.Context())
			last.MaxDelay = timeout
			s.Send(&last.Request)
		}
		require.ErrorIs(t, (<-last.result).Err, health.ErrOverloaded)
		renewal := newCall(t.Context())
		renewal.LeaseLeft = time.Second
		s.Send(&renewal.Request)
		require.NoError(t, (<-renewal.result).Err)
	})
}

func TestAFurtherStepGoesByTheAgeOfItsCall(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		s.takes(0, timeout/2)
		for range 10_000 {
			s.start(t)
		}
		step := newCall(t.Context())
		step.Waited = time.Millisecond
		s.Send(&step.Request)
		_, took := step.wait()
		require.LessOrEqual(t, took, timeout)
	})
}

func TestDemotedAttemptsLetNewerOnesPassInOverload(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		const capacity, seconds = 200, 10
		s.cost.Store(int64(time.Second / capacity))
		served, _ := s.offer(4*capacity, seconds*time.Second, time.Second)
		require.Greater(t, served, capacity*seconds*9/10)
		failed := 4*capacity*seconds - served
		require.Greater(t, int(s.crowdedOut.Load()), failed*99/100)
	})
}

func TestAttemptsKeepTheirOrderWhileAllCanBeServed(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		s.cost.Store(int64(5 * time.Millisecond))
		require.NoError(t, s.attempt(time.Second)) // The first answer gives the distance.
		var workers sync.WaitGroup
		for range 150 { // Each waits for 0.75 s.
			workers.Go(func() {
				for range 20 {
					if err := s.attempt(time.Second); err != nil {
						t.Error(err)
					}
				}
			})
		}
		workers.Wait()
	})
}

func TestAnAttemptWaitsForAServerThatAnswersUntilItsMaxDelay(t *testing.T) {
	for maxDelay, isServed := range map[time.Duration]bool{15 * time.Second: true, 8 * time.Second: false} {
		withServer(t, func(t *testing.T, s *server) {
			s.cost.Store(int64(time.Millisecond))
			for range 10_000 {
				s.start(t)
			}
			c := newCall(t.Context())
			c.Patience, c.MaxDelay = maxDelay, maxDelay
			s.Send(&c.Request)
			res, took := c.wait()
			if isServed {
				require.NoError(t, res.Err)
			} else {
				require.ErrorIs(t, res.Err, health.ErrOverloaded)
				require.Equal(t, maxDelay, took)
			}
		})
	}
}

// A crowd is a call that notes how many goroutines run when it gets its result.
type crowd struct {
	*call
	goroutines int
}

func (c *crowd) Receive(res transport.Result) {
	c.goroutines = runtime.NumGoroutine()
	c.call.Receive(res)
}

func TestWithdrawnRequestsEndWithoutAGoroutineEach(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		s.takes(0, timeout/2)
		calls := make([]crowd, 10_000)
		for i := range calls {
			c := &calls[i]
			c.call = newCall(t.Context())
			c.Receiver = c
			s.Send(&c.Request)
			c.GiveUp(context.Canceled)
		}
		for i := range calls {
			<-calls[i].result
			require.Less(t, calls[i].goroutines, 100)
		}
	})
}

func TestAWaveOfReleasesDoesNotStarveAttempts(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		s.cost.Store(int64(3 * time.Millisecond))
		for i := range 3300 {
			time.AfterFunc(time.Duration(i)*2200*time.Microsecond, func() {
				release := newCall(t.Context())
				release.HeldFor = time.Minute
				s.Send(&release.Request)
			})
		}
		_, err := s.offer(10, 8*time.Second, 4*time.Second)
		require.NoError(t, err)
	})
}
