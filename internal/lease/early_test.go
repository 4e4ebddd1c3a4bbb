package lease_test

import (
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/lease"
)

// holdEvery returns a lease with early renewals, which has not begun to renew.
func holdEvery(d time.Duration, b *lease.Budget) *holder {
	h := hold()
	h.RenewEvery(d, b)
	return h
}

func unknown() lease.Answer { return lease.Unknown }

func TestEarlyRenewalsKeepTheirIntervalUntilTheStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := holdEvery(400*ms, new(lease.Budget))
		ages := h.renew(1700*ms, confirmed)
		<-h.Done()
		require.Equal(t, []time.Duration{400 * ms, 800 * ms, 1200 * ms, 1600 * ms}, ages())
	})
}

func TestAFailureChangesNoIntervalThatIsShorterThanTheBackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := holdEvery(100*ms, new(lease.Budget))
		ages := h.renew(2*time.Second, unknown)
		<-h.Done()
		require.Len(t, ages(), 19)
		for i, age := range ages() {
			require.Equal(t, time.Duration(i+1)*100*ms, age)
		}
	})
}

func TestAFailedEarlyRenewalPostponesNeitherTheUsualOneNorItsRetry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := holdEvery(900*ms, new(lease.Budget))
		ages := h.renew(time.Hour, unknown)
		<-h.Done()
		require.Equal(t, []time.Duration{900 * ms, time.Second}, ages()[:2])
		require.LessOrEqual(t, ages()[2], 1300*ms, "the backoff begins with its first delay")
	})
}

func TestEarlyRenewalsAddNoRetriesThatGoFirst(t *testing.T) {
	retries := func(every time.Duration) (n int) {
		synctest.Test(t, func(*testing.T) {
			var l lease.Lease
			l.Init(lease.NewTerm(time.Minute, margin), margin, lease.Hooks{
				Expired: func(lease.Expiry, time.Duration, time.Duration) error { return errExpired },
			})
			l.RenewEvery(every, new(lease.Budget))
			var count atomic.Int64
			l.StartRenewal(func(slack time.Duration) bool {
				if slack == 0 {
					count.Add(1)
				}
				return false
			}, clock.Now().Add(50*time.Second), time.Second)
			<-l.Done()
			n = int(count.Load())
		})
		return n
	}
	require.InDelta(t, retries(0), retries(300*ms), 1)
}

func TestABudgetCountsOnlyHeldLeasesWithEarlyRenewals(t *testing.T) {
	for name, c := range map[string]struct {
		others int
		every  time.Duration
		end    func(*holder)
		first  time.Duration // the age of the first renewal
	}{
		"few":                  {39, 100 * ms, nil, 100 * ms},
		"too many":             {199, 100 * ms, nil, 500 * ms},
		"very many":            {1000, 100 * ms, nil, time.Second},
		"without an interval":  {199, 0, nil, 100 * ms},
		"with the usual one":   {199, time.Second, nil, 100 * ms},
		"released":             {199, 100 * ms, func(h *holder) { h.End(errExpired, 0) }, 100 * ms},
		"detached":             {199, 100 * ms, func(h *holder) { _ = h.Detach(errExpired) }, 100 * ms},
		"refused by the nodes": {199, 100 * ms, func(h *holder) { _, _ = h.extend(ttl, 0, lease.Refused) }, 100 * ms},
	} {
		synctest.Test(t, func(t *testing.T) {
			var b lease.Budget
			for range c.others {
				if other := holdEvery(c.every, &b); c.end != nil {
					c.end(other)
				}
			}
			h := holdEvery(100*ms, &b)
			ages := h.renew(1100*ms, confirmed)
			<-h.Done()
			require.Equal(t, c.first, slices.Min(ages()), name)
		})
	}
}
