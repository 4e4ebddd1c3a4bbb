package contest

import (
	"context"
	"time"

	"github.com/lilith/distlock/bench/internal/peer"
)

// Metrics of renewed leases.
const (
	Cores = "cores"
	Lost  = "leases lost"
)

// renewedLeases holds b.Locks leases for a whole TTL, so that a lease that is not renewed is lost.
// The contestant must implement peer.Renewer.
func renewedLeases(ctx context.Context, e *Entrant, b Budget) (Sample, error) {
	acquire := func(ctx context.Context, key string) (peer.Lock, error) {
		return e.Lockers[0].(peer.Renewer).AcquireRenewed(ctx, key, b.Lease)
	}
	keys := e.keys("renewed", b.Locks)
	before := measureFootprint()
	locks, err := acquireAll(ctx, acquire, keys)
	defer releaseAll(ctx, locks)
	if err != nil {
		return Sample{}, err
	}
	began, cpuBefore := time.Now(), cpuSeconds()
	pause(ctx, b.Lease)
	if err := ctx.Err(); err != nil {
		return Sample{}, err
	}
	cores := (cpuSeconds() - cpuBefore) / time.Since(began).Seconds()
	lost := 0
	for _, lock := range locks {
		if !lock.(peer.Lease).IsHeld() {
			lost++
		}
	}
	each := measureFootprint().each(before, len(keys))
	return Sample{Values: map[string]float64{Cores: cores, Lost: float64(lost), BytesEach: each.bytes}}, nil
}
