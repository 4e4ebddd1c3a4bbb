package gocronlock

import (
	"fmt"
	"time"

	"github.com/lilith/distlock"
)

// A Config has the options of a locker or an elector. The functions [New] and [NewElector] use the zero Config.
type Config struct {
	// RenewEvery is the interval of [distlock.WithRenewEvery]. It is at least 10 ms, or 0 for the
	// RenewEvery of the Locker's [distlock.Config]. The methods of Config panic for any other
	// value, because gocron would skip every run and report nothing.
	//
	// With a short interval, a leader notices sooner that its key is gone, and stops starting jobs.
	// A job that is running goes on, because gocron does not cancel its context when the lease is
	// lost. To stop such a job, call [distlock.Locker.Once] in the task, with WithRenewEvery.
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
