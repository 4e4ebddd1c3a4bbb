//go:build integration

package twin_test

import (
	"time"

	"github.com/lilith/distlock/internal/scripts"
)

var (
	readerTokens = []string{
		"0b6e3a52-7c1d-4e8f-9a30-5b2c6d4e8f1a/shared",
		"web/91c4d7f0-3e5a-4b6c-8d7e-0f1a2b3c4d5e/shared",
		"web/5d2f8c14-6a7b-4c9d-b0e1-2f3a4b5c6d7e/shared",
	}
	waiterTokens = []string{"7a1e4b90-2c3d-4e5f-8a6b-7c8d9e0f1a2b/waiting", "c3b2a190-8f7e-4d6c-9b5a-4e3d2c1b0a9f/waiting"}
)

// nextWithReaders returns a step of a program about readers, writers and permits. All concern one lock,
// so that they meet.
func (g *generator) nextWithReaders() step {
	const lock = "doc"
	writer, permit := tokens[0], scripts.PermitKey(lock, 1)
	reader, ttl := g.lease(readerTokens)
	tombstone, writers, queue := scripts.TombstoneKey(lock, reader), scripts.WritersKey(lock), scripts.QueueKey(lock)
	waiting := pick(g, writers, scripts.ReadersKey(lock))
	if g.isRedis { // a waiting reader would get a reservation, which can expire while the test runs
		waiting = writers
	}
	switch g.below(20) {
	case 0, 1, 2, 3:
		pass := pick(g, scripts.None, scripts.Overtake, waiterTokens[0])
		return g.script(scripts.Share, []any{lock, tombstone, writers}[:pick(g, 3, 3, 1)], g.guard(reader, ttl, pass)...)
	case 4, 5:
		return g.script(scripts.ExtendShare, []any{lock}, reader, pick(g, ttl, ttl, 0))
	case 6, 7:
		args := []any{reader, ttl, g.bury(), pick(g, entries...)}
		return g.script(scripts.Unshare, []any{lock, tombstone, queue}[:1+g.below(3)], args[:2+g.below(3)]...)
	case 8, 9:
		waiter, ttl := g.lease(waiterTokens)
		return g.script(scripts.Announce, []any{waiting}, waiter, ttl)
	case 10:
		keys := []any{waiting, lock, queue}[:pick(g, 3, 3, 2, 1)]
		return g.script(scripts.Withdraw, keys, pick(g, waiterTokens...), pick(g, scripts.AsReader, scripts.AsWriter))
	case 11:
		return g.script(scripts.Survey, []any{lock, permit, scripts.PermitKey(lock, 2)}[:1+g.below(3)], pick(g, scripts.None, "1", "2"))
	case 12:
		return g.script(scripts.Recognize, []any{pick(g, lock, lock, permit, waiting, scripts.FenceKey(lock))}, scripts.None)
	case 13:
		return g.script(scripts.Inspect, []any{lock, scripts.FenceKey(lock), scripts.SuccessKey(lock)}, scripts.None, scripts.ListReaders)
	case 14:
		return g.acquire(pick(g, lock, lock, permit), writer)
	case 15, 16:
		return pick(g, g.release, g.handOver)(lock, writer)
	case 17:
		return g.enqueue(lock)
	case 18:
		return step{wait: time.Duration(pick(g, 100, 200, 300)) * time.Second}
	default:
		key := pick(g, lock, permit, waiting)
		return pick(g, plain("set", key, "data"), plain("hset", key, "field", "value"), plain("del", key), plain("del", lock))
	}
}

// lease returns one of the tokens and a TTL for it in ms, like those of [generator.ttl]. The TTLs of
// different tokens are at least 10 s apart, so leases end in the same order on a server whose time passes.
func (g *generator) lease(tokens []string) (token string, ttl int) {
	i := g.below(len(tokens))
	return tokens[i], (pick(g, 150, 250, 450) + 10*i) * 1000
}
