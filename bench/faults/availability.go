package main

import (
	"fmt"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
)

// This file has the faults that a quorum should not notice. Their cells count failed calls and lost
// leases, under the same load for each library.

const (
	// The second worker makes ten calls a second for 20 s, which is twice the slowest rolling restart.
	servedCalls  = 200
	callInterval = 100 * time.Millisecond
	callDeadline = time.Second

	// heldLeases is the number of locks that the first worker holds throughout.
	heldLeases = 10

	// leadTime passes between the grants of the held leases and the fault.
	leadTime = time.Second

	// rivalTime is how long a rival keeps its key after the winner's grant. A library may return at a
	// majority, and its request to the rival's master must still be refused.
	rivalTime = 100 * time.Millisecond
)

func heldKeys() []string {
	keys := make([]string, heldLeases)
	for i := range keys {
		keys[i] = fmt.Sprint(key, ":", i)
	}
	return keys
}

// rollingRestart restarts one master at a time, and goes on as soon as that master answers PING.
func rollingRestart(downtime time.Duration) func(*trial) outcome {
	return func(t *trial) outcome {
		t.first.hold(heldKeys())
		return t.underLoad(func() {
			sleep(t.ctx, leadTime)
			for _, s := range t.servers {
				t.restartCleanly(s, downtime)
			}
		})
	}
}

// deathAfterContest plays a rival that reaches the third master first, loses the vote, and frees that master.
// The rival is a plain key, so that each library wins the same bare majority. Then the first master dies.
func deathAfterContest(t *trial) outcome {
	third := redis.NewClient(&redis.Options{Addr: t.servers[2].Addr()})
	defer third.Close()
	keys := heldKeys()
	for _, key := range keys {
		t.check(third.Set(t.ctx, key, "rival", ttl).Err())
	}
	t.first.hold(keys)
	return t.underLoad(func() {
		sleep(t.ctx, rivalTime)
		for _, key := range keys {
			t.require(third.Get(t.ctx, key).Val() == "rival", "the vote was not contested")
		}
		t.check(third.Del(t.ctx, keys...).Err())
		sleep(t.ctx, leadTime-rivalTime)
		t.servers[0].Kill()
	})
}

// underLoad plays a fault while the second worker makes its calls. It counts the lost leases of the first
// worker a TTL after the fault, because by then each lease has either been renewed or ended.
func (t *trial) underLoad(play func()) (o outcome) {
	var load sync.WaitGroup
	load.Go(func() { o.failedCalls = share{t.second.serve(servedCalls), servedCalls} })
	play()
	sleep(t.ctx, ttl)
	load.Wait()
	o.lostLeases = share{t.first.countLost(), heldLeases}
	return o
}
