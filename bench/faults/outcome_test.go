package main

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestACellHasEachHarmAndHidesNoOverlap(t *testing.T) {
	for want, o := range map[string]outcome{
		"no harm":                       {twoOwners: -time.Second, noLock: time.Second},
		"**two holders for 0.1 s**":     {twoOwners: time.Microsecond},
		"**stale write**, false error":  {staleWrite: true, falseError: true},
		"failed call, blocked for 30 s": {failedCall: true, noLock: 29600 * time.Millisecond},
		"work cancelled":                {workCancelled: true},
		"told to stop 0.3 s ahead":      {toStop: 310 * time.Millisecond},

		"3 of 200 calls failed, 0 of 10 leases lost": {failedCalls: share{3, 200}, lostLeases: share{0, 10}},
	} {
		require.Equal(t, want, o.String())
	}
}
