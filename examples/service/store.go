package main

import (
	"context"
	"fmt"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock"
)

// A store keeps the orders in a database that checks fencing tokens. This one uses Redis, and docs/fencing.md
// has the same steps in SQL. faults_test.go has its fault test.
type store struct {
	db *redis.Client

	// write makes each write. The fault test puts chaos.Recorder.Write here.
	write func(ctx context.Context, order uint64, f func(context.Context) error) error
}

func newStore(db *redis.Client) *store {
	return &store{db, func(ctx context.Context, _ uint64, f func(context.Context) error) error { return f(ctx) }}
}

// shipOnce returns work that calls ship unless the order is shipped already.
func (s *store) shipOnce(ship func(context.Context, uint64) error) func(context.Context, uint64) error {
	return func(ctx context.Context, order uint64) error {
		// Claim the order before you read it, so that no earlier holder can write in between.
		if err := s.set(ctx, order); err != nil {
			return err
		}
		if isShipped, err := s.db.HExists(ctx, recordOf(order), "shipped").Result(); err != nil || isShipped {
			return err
		}
		if err := ship(ctx, order); err != nil {
			return err
		}
		return s.set(ctx, order, "shipped", true)
	}
}

// set writes the fencing token of the lease and the given fields to the order's record.
func (s *store) set(ctx context.Context, order uint64, fields ...any) error {
	token := distlock.FromContext(ctx).FencingToken()
	return s.write(ctx, order, func(ctx context.Context) error {
		return fencedSet.Run(ctx, s.db, []string{recordOf(order)}, append([]any{token}, fields...)...).Err()
	})
}

// recordOf returns the key of an order's record. It must differ from that of the order's lock.
func recordOf(order uint64) string { return fmt.Sprint("orders/", order) }

// fencedSet writes a fencing token and the given fields to a hash. It fails if the token is 0, or the hash has a larger one.
var fencedSet = redis.NewScript(`
if tonumber(ARGV[1]) <= 0 then
	return redis.error_reply("NOFENCE the writer has no fencing token")
end
if tonumber(redis.call("HGET", KEYS[1], "fence") or 0) > tonumber(ARGV[1]) then
	return redis.error_reply("STALE a later holder has begun")
end
return redis.call("HSET", KEYS[1], "fence", unpack(ARGV))`)
