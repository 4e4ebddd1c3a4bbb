package chaos

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/chaos/client"
	"github.com/lilith/distlock/internal/chaos/workload"
)

// Worker turns this process into a client of a chaos run if a run has started it as one. It does
// not return then. Otherwise it returns at once. Programs that call Run with Options.Processes must
// call it at the start of main or TestMain.
//
// The process reads messages from its standard input and writes to its standard output. It exits
// when its input ends, so it does not outlive the run.
func Worker() { client.Main() }

// workload returns what the clients do. Most of their leases are brief, so that thousands meet the
// faults. Their pauses keep the load on the nodes modest: at the default TTL, a worker makes fewer than
// 25 calls a second.
func (o *Options) workload(locker distlock.Config) workload.Config {
	return workload.Config{
		Seed: o.Seed, Locker: locker, LongestTTL: maxTTL(o.TTL, o.Guard), Margin: margin, AnnounceRenewals: true,
		Think: max(o.TTL/10, 25*time.Millisecond), LongOneIn: 32, Grace: 0.25, GraceOneIn: 4,
		JobOneIn: 16, Period: o.TTL, Varied: true,
	}
}

// margin is how long after its bound an operation may end. One that hangs takes five seconds,
// the read timeout of go-redis.
const margin = time.Second

// maxTTL returns the longest TTL that clients use, for a given default TTL and restart guard.
func maxTTL(ttl, guard time.Duration) time.Duration {
	longest := ttl * 5 / 4
	if guard > 0 {
		longest = min(longest, guard.Truncate(time.Millisecond))
	}
	return longest
}

// keys returns the keys to lock in an epoch. Each epoch has keys of its own, so its history can be
// checked separately.
func (r *run) keys(epoch int) workload.Keys {
	suffix := ""
	if epoch > 0 {
		suffix = fmt.Sprintf(".%d", epoch+1)
	}
	draw := rand.New(rand.NewPCG(r.o.Seed, uint64(r.o.Nodes)))
	keys := workload.Keys{Job: "job" + suffix, Leader: workload.Key{Name: "leader" + suffix, Permits: 2 * draw.IntN(2)}}
	for i := range r.o.Keys {
		keys.Locks = append(keys.Locks, workload.Key{Name: fmt.Sprintf("key-%d%s", i+1, suffix)})
	}
	keys.Locks = append(keys.Locks, workload.Key{Name: "permits" + suffix, Permits: 2 + draw.IntN(2)})
	if !r.checked.noReaders {
		keys.Locks = append(keys.Locks, workload.Key{Name: "shared" + suffix, Readers: true})
	}
	return keys
}
