package lease_test

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/lease"
)

func TestTheTimerEndsALeaseJustBeforeItsTerm(t *testing.T) {
	for ttl, lead := range map[time.Duration]time.Duration{time.Minute: 3 * ms, 10 * ms: ms} {
		synctest.Test(t, func(t *testing.T) {
			var l lease.Lease
			term := lease.NewTerm(ttl, margin)
			l.Init(term, margin, lease.Hooks{Expired: func(lease.Expiry, time.Duration, time.Duration) error { return errExpired }})
			<-l.Done()
			require.Equal(t, lead, term.End.Sub(clock.Now()))
			require.Same(t, errExpired, l.Err())
		})
	}
}

func TestALossDuringASuspendIsSignalledWithinASecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := hold()
		h.StartTimer()
		clock.SimulateSuspend(ttl)
		time.Sleep(time.Second)
		synctest.Wait()
		require.EqualValues(t, 1, h.losses.Load())
	})
}

// renew starts the renewal of h, and returns a function that lists the ages of h at which renewals
// began. answer gives the answer to each.
func (h *holder) renew(maxHold time.Duration, answer func() lease.Answer) func() []time.Duration {
	var mu sync.Mutex
	var ages []time.Duration
	h.StartRenewal(func(time.Duration) bool {
		mu.Lock()
		ages = append(ages, h.age())
		mu.Unlock()
		a := answer()
		_, err := h.extend(ttl, 0, a)
		return err == nil && a == lease.Confirmed
	}, clock.Now().Add(maxHold), 300*ms)
	return func() []time.Duration {
		mu.Lock()
		defer mu.Unlock()
		return ages
	}
}

func confirmed() lease.Answer { return lease.Confirmed }

func TestRenewalsComeEveryThirdOfTheTTLUntilTheirStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := hold()
		ages := h.renew(4*time.Second, confirmed)
		<-h.Done()
		require.Equal(t, []time.Duration{time.Second, 2 * time.Second, 3 * time.Second}, ages())
		require.Equal(t, 3*time.Second+validity, h.length())

		h = hold()
		ages = h.renew(time.Hour, confirmed)
		h.StopRenewalAt(clock.Now().Add(1500 * ms))
		<-h.Done()
		require.Equal(t, []time.Duration{time.Second}, ages())
	})
}

func TestAFailedRenewalBacksOffButIsRetriedMoreOftenTowardsTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := hold()
		renewals := h.renew(time.Hour, func() lease.Answer { return lease.Unknown })
		<-h.Done()
		require.Same(t, errUnanswered, h.Err())
		ages := renewals()
		require.Equal(t, []time.Duration{1000 * ms, 1300 * ms, 1856 * ms}, ages[:3])
		require.Equal(t, ttl/100, ages[len(ages)-1]-ages[len(ages)-2])
	})
}

func TestALateConfirmationCancelsTheRetry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := hold()
		ages := h.renew(time.Hour, func() lease.Answer { return lease.Unknown })
		time.Sleep(1100 * ms)
		h.Renewed(clock.Now().Add(-100 * ms))
		time.Sleep(time.Second)
		require.Equal(t, []time.Duration{time.Second, 2 * time.Second}, ages())
	})
}

func TestARenewalThatHangsDoesNotDelayTheLoss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := hold()
		ages := h.renew(time.Hour, func() lease.Answer {
			<-t.Context().Done()
			return lease.Confirmed
		})
		<-h.Done()
		require.Equal(t, validity-3*ms, h.age())
		require.Len(t, ages(), 1, "a second renewal began beside the first")
	})
}
