package transport_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/transport"
)

func TestAHungServerCostsFourTimeoutsAndThenOneAndAHalf(t *testing.T) {
	for text, login := range map[string]time.Duration{"no answer": 0, "no connection": forever} {
		withServer(t, func(t *testing.T, s *server) {
			for range 2 {
				s.takes(login, forever)
				for _, limit := range []time.Duration{4 * timeout, timeout * 3 / 2, timeout * 3 / 2} {
					res, took := s.start(t).wait()
					require.ErrorContains(t, res.Err, text)
					require.Equal(t, limit == 4*timeout, res.Delivery.MayStillRun(), "only the first has left")
					require.Less(t, took, limit)
					require.Greater(t, took, limit*2/3)
				}
				require.True(t, s.State("job").IsSilent())
				s.takes(0, time.Millisecond)
				time.Sleep(2 * time.Second) // until a probe is due
				res, _ := s.start(t).wait()
				require.NoError(t, res.Err)
				require.False(t, s.State("job").IsSilent())
			}
		})
	}
}

func TestARequestGoesOnAfterItsCallerHasGivenUp(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		s.takes(time.Minute, time.Minute)
		c := s.start(t)
		res, _ := c.wait()
		require.Error(t, res.Err)
		require.Equal(t, int64(1), (<-c.result).Value)
		require.Zero(t, s.cancellable.Load(), "go-redis got a context that can end")
		require.EqualValues(t, 1, s.commands.Load(), "a slow login is no dead connection")
	})
}

func TestTheFailureOfACopyIsNoResultIfAnotherOneFollows(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		s.takes(0, 10*time.Millisecond)
		s.fails.Store(true)
		c := s.start(t)
		time.Sleep(time.Millisecond)
		s.fails.Store(false)
		res, _ := c.wait()
		require.NoError(t, res.Err)
		require.Equal(t, transport.Copied, res.Delivery)
	})
}

// A receiverFunc is a call that runs a function when it gets its result.
type receiverFunc struct {
	*call
	receive func()
}

func (r receiverFunc) Receive(transport.Result) { r.receive() }

func TestACallerDoesNotGiveUpWhileItsResultIsBeingDelivered(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		s.takes(0, time.Minute)
		c, left := newCall(t.Context()), make(chan time.Duration, 1)
		c.Receiver = receiverFunc{c, func() { left <- c.TimeLeft() }}
		s.Send(&c.Request)
		c.Unawaited() // so that its own answer is no progress
		require.Positive(t, <-left)
	})
}

func TestPatienceLastsAsLongAsTheClientWouldWait(t *testing.T) {
	const readTimeout = 5 * time.Second // go-redis's default
	for _, c := range []struct{ patience, waited, want time.Duration }{
		{forever, 0, readTimeout},
		{2 * time.Second, 0, 2 * time.Second},
		{forever, 3 * time.Second, readTimeout - 3*time.Second},
		{forever, readTimeout, timeout * 7 / 2},
	} {
		withServer(t, func(t *testing.T, s *server) {
			s.takes(0, forever)
			r := newCall(t.Context())
			r.Patience, r.Waited = c.patience, c.waited
			s.Send(&r.Request)
			res, took := r.wait()
			require.Error(t, res.Err)
			require.Equal(t, c.want, took)
			require.Positive(t, s.probes.Load(), "another connection is still tried early")
		})
	}
}

func TestTheEndOfAContextBlamesTheServerOnlyWhileItIsFailing(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		expired := func() error {
			c := s.start(t)
			time.Sleep(timeout / 10)
			return c.GiveUp(context.DeadlineExceeded).Err
		}
		s.takes(0, forever)
		require.Equal(t, context.DeadlineExceeded, expired())
		time.Sleep(timeout)
		require.ErrorContains(t, expired(), "no answer")

		time.Sleep(2 * forever)
		s.fails.Store(true)
		s.takes(0, time.Millisecond)
		s.start(t).wait()
		s.takes(0, timeout/2)
		require.NotEqual(t, context.DeadlineExceeded, expired())
		time.Sleep(time.Minute)
		require.NotEqual(t, context.DeadlineExceeded, expired(), "a failure stays known until an answer")
		time.Sleep(time.Minute)
		ctx, cancel := context.WithCancel(t.Context())
		c := newCall(ctx)
		s.Send(&c.Request)
		cancel()
		require.Equal(t, context.Canceled, c.GiveUp(ctx.Err()).Err, "but an old one is not blamed for a cancellation")
		s.fails.Store(false)
		s.start(t).wait()
		require.Equal(t, context.DeadlineExceeded, expired())
	})
}
