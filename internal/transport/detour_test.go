package transport_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestTheBacklogOfUrgentRenewalsIsNotTakenForDistance(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		const deadline = 2 * time.Second
		s.cost.Store(int64(3 * time.Millisecond))
		go s.offer(500, 12*time.Second, deadline)
		time.Sleep(2 * time.Second)
		s.renew(380, 4*time.Second, time.Second)
		time.Sleep(2 * time.Second)
		require.Less(t, s.longestBacklog(2*time.Second), deadline/4)
	})
}

func TestAPauseOfABusyServerBuildsNoBacklogBeforeShortLeases(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		s.cost.Store(int64(5 * time.Millisecond))
		go s.offer(215, 8*time.Second, 5*time.Second)
		go s.renew(20, 8*time.Second, 2*time.Second)
		time.Sleep(3 * time.Second)
		pause := s.backlogAfter(0) + time.Second
		s.pause(pause)
		time.Sleep(pause + time.Second)
		require.Less(t, s.longestBacklog(2*time.Second), time.Second)
	})
}

func TestAQuickRenewalDoesNotOpenTheWindowOfABusyServer(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		const deadline = 3 * time.Second
		s.cost.Store(int64(5 * time.Millisecond))
		go s.offer(400, 10*time.Second, deadline)
		go s.renew(5, 10*time.Second, time.Second)
		time.Sleep(3 * time.Second)
		s.pause(time.Second)
		s.cost.Store(int64(10 * time.Microsecond)) // After the pause, the answers arrive together.
		time.Sleep(999 * time.Millisecond)
		s.cost.Store(int64(5 * time.Millisecond))
		require.Less(t, s.longestBacklog(3*time.Second), deadline/4)
	})
}

func TestAnOverloadedServerThatBecomesDistantIsSoonBusyAgain(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		s.cost.Store(int64(5 * time.Millisecond))
		go s.offer(400, 10*time.Second, 3*time.Second)
		go s.renew(13, 10*time.Second, 3*time.Second)
		time.Sleep(3 * time.Second)
		s.takes(0, 500*time.Millisecond)
		time.Sleep(4 * time.Second)
		before := s.commands.Load()
		time.Sleep(2 * time.Second)
		require.Greater(t, s.commands.Load()-before, int64(280), "most of its capacity")
	})
}

func TestRenewalsThatKeepASlowerServerBusyGetNoLongerBacklog(t *testing.T) {
	withServer(t, func(t *testing.T, s *server) {
		s.cost.Store(int64(2 * time.Millisecond))
		go s.offer(500, 16*time.Second, 5*time.Second)
		go s.renew(135, 16*time.Second, 4*time.Second)
		time.Sleep(3 * time.Second)
		s.cost.Store(int64(7 * time.Millisecond))
		time.Sleep(3 * time.Second)
		require.Less(t, s.longestBacklog(9*time.Second), 2500*time.Millisecond)
	})
}
