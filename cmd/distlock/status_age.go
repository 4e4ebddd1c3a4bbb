package main

import (
	"context"
	"slices"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/cmd/distlock/internal/connect"
	"github.com/lilith/distlock/internal/majority"
	"github.com/lilith/distlock/internal/owner"
	"github.com/lilith/distlock/internal/scripts"
)

const (
	// earliestGrant is the year 2020 in microseconds. A smaller fencing token is a count, not a time.
	earliestGrant = 1_577_836_800_000_000

	// counterOutlivesLease is FENCE_RETENTION_MS of the scripts, less a margin for their rounding. A
	// counter that expires sooner after the lease was left by an earlier owner: this one has no fencing.
	counterOutlivesLease = 4*time.Minute - 100*time.Millisecond

	// maxClockSpread is how far clocks may differ and still agree: each may be a second from the token.
	maxClockSpread = 2 * time.Second
)

// readAge returns the fencing counter, the ms by which it outlives the lock, and the clock in µs. It is
// a script so that the values are of one moment and, in a Cluster, of the master that has the key.
const readAge = `local time = redis.call('TIME')
local outlives = redis.call('PTTL', KEYS[2]) - redis.call('PTTL', KEYS[1])
return {tonumber(redis.call('GET', KEYS[2])) or 0, outlives, time[1] * 1000000 + time[2]}`

// heldFor returns the age of the lease in st, or 0 if it is not known. A fencing token is the time of its
// grant, so the age is its distance from the clocks of a majority of the servers.
func heldFor(ctx context.Context, conn *connect.Conn, t *connect.Target, st distlock.Status) time.Duration {
	if st.Readers > 0 || st.Completed || !owner.IsValue(st.Token) || st.FencingToken < earliestGrant {
		return 0
	}
	ctx, cancel := context.WithTimeout(ctx, t.Limits().NodeTimeout)
	defer cancel()
	answers := make(chan time.Duration, len(conn.Clients))
	for _, client := range conn.Clients {
		go func() { answers <- ageOn(ctx, client, t.Key, st.FencingToken) }() // ends with conn at the latest
	}
	var ages []time.Duration
	quorum := majority.Of(len(conn.Clients))
	for range conn.Clients {
		select {
		case age := <-answers:
			if age > 0 {
				ages = append(ages, age)
			}
		case <-ctx.Done():
			return 0
		}
		slices.Sort(ages)
		for i := 0; i+quorum <= len(ages); i++ {
			if ages[i+quorum-1]-ages[i] <= maxClockSpread {
				return ages[i+quorum/2]
			}
		}
	}
	return 0
}

// ageOn returns how far a server's clock is past a fencing token, or 0 if that is not the token of the
// lease on that server.
func ageOn(ctx context.Context, client connect.Client, key string, token int64) time.Duration {
	reply, err := client.Eval(ctx, readAge, key, scripts.FenceKey(key)).Int64Slice()
	if err != nil || len(reply) != 3 {
		return 0
	}
	counter, outlives, now := reply[0], reply[1], reply[2]
	if counter != token || outlives < counterOutlivesLease.Milliseconds() {
		return 0
	}
	return time.Duration(now-token) * time.Microsecond
}
