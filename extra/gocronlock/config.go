package gocronlock

import (
	"fmt"
	"time"

	"github.com/lilith/distlock"
)

// A Config has the options of a locker or an elector. The functions [New] and [NewElector] use the zero Config.
type Config struct {
	// RenewEvery is the interval of [distlock.WithRenewEvery]: at least 10 ms, or 0 for the RenewEvery of the
	// Locker's [distlock.Config]. The methods of Config panic for any other value, because gocron would skip every run and
	// report nothing.
	//
	// With it, a leader whose key Redis has lost stops starting jobs sooner. It stops no job that is running, because
	// gocron's context does not end with the lease. For that, call [distlock.Locker.Once] in the task, with the option.
	RenewEvery time.Duration
}

// minRenewEvery is the limit of [distlock.WithRenewEvery].
const minRenewEvery = 10 * time.Millisecond

// renewal returns the option that renews the leases of cfg.
func (cfg Config) renewal() distlock.Option {
	if cfg.RenewEvery == 0 {
		return distlock.WithAutoExtend() // WithRenewEvery(0) would replace the Locker's interval.
	}
	if cfg.RenewEvery < minRenewEvery {
		panic(fmt.Sprintf("gocronlock: Config.RenewEvery is %v: it must be at least %v, or 0", cfg.RenewEvery, minRenewEvery))
	}
	return distlock.WithRenewEvery(cfg.RenewEvery)
}
