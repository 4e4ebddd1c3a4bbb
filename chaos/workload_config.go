package chaos

import (
	"sync/atomic"
	"time"

	"github.com/lilith/distlock"
)

// workloadConfig determines what a client does, together with the nodes' replies. It is sent to
// client processes as JSON.
type workloadConfig struct {
	Name    string          // such as client-1, or client-1.2 for its second life
	Index   int             // the client's index in the run
	Life    int             // how many clients were killed at this index before
	Workers int             // how many workers share the Locker
	Seed    uint64          // seed of the client's decisions
	Keys    []string        // without the prefix; the run may replace them
	Config  distlock.Config `json:"-"` // without hooks; sent to a process as lockerSettings
	Margin  time.Duration   // how much longer than its bound an operation may take on a busy machine

	// lastError gets the error of each operation that the nodes made fail. It is nil in a client process.
	lastError *atomic.Pointer[error]
}

// lockerSettings are the fields of a distlock.Config that can be sent to another process: all but
// the hooks.
type lockerSettings struct {
	KeyPrefix, Owner                                          string
	TTL, RetryDelay, MaxRetryDelay, NodeTimeout, RestartGuard time.Duration
	MaxRetries                                                int
	DriftFactor                                               float64
	MinReplicas                                               int
	NoFencing, NoWakeups, NoPipelining                        bool
}

func lockerSettingsOf(c distlock.Config) lockerSettings {
	return lockerSettings{
		KeyPrefix: c.KeyPrefix, Owner: c.Owner, TTL: c.TTL, RetryDelay: c.RetryDelay, MaxRetryDelay: c.MaxRetryDelay,
		NodeTimeout: c.NodeTimeout, RestartGuard: c.RestartGuard, MaxRetries: c.MaxRetries,
		DriftFactor: c.DriftFactor, NoFencing: c.NoFencing, NoWakeups: c.NoWakeups,
		MinReplicas: c.MinReplicas, NoPipelining: c.NoPipelining,
	}
}

func (s lockerSettings) config() distlock.Config {
	return distlock.Config{
		KeyPrefix: s.KeyPrefix, Owner: s.Owner, TTL: s.TTL, RetryDelay: s.RetryDelay, MaxRetryDelay: s.MaxRetryDelay,
		NodeTimeout: s.NodeTimeout, RestartGuard: s.RestartGuard, MaxRetries: s.MaxRetries,
		DriftFactor: s.DriftFactor, NoFencing: s.NoFencing, NoWakeups: s.NoWakeups,
		MinReplicas: s.MinReplicas, NoPipelining: s.NoPipelining,
	}
}

// maxTTL returns the longest TTL that clients use, for a given default TTL and restart guard.
func maxTTL(ttl, guard time.Duration) time.Duration {
	longest := ttl * 5 / 4
	if guard > 0 {
		longest = min(longest, guard.Truncate(time.Millisecond))
	}
	return longest
}

// cleanupTime is how long a failed attempt may take to release the votes that it got.
const cleanupTime = 100 * time.Millisecond

// attemptBound returns how long one attempt may take: the retries after a split vote, and two
// phases of four node timeouts each.
func (c *workloadConfig) attemptBound() time.Duration {
	return c.Config.NodeTimeout + 2*4*c.Config.NodeTimeout + cleanupTime
}

// callBound returns how long a call that makes one attempt may take.
func (c *workloadConfig) callBound() time.Duration { return c.attemptBound() + c.Margin }

// acquireBound returns how long Acquire may take with all its attempts.
func (c *workloadConfig) acquireBound() time.Duration {
	retries := time.Duration(max(c.Config.MaxRetries, 0))
	return c.callBound() + retries*(c.attemptBound()+c.Config.MaxRetryDelay)
}
