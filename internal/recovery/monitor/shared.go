package monitor

import (
	"context"
	"runtime"
	"sync"
	"weak"

	"github.com/lilith/distlock/internal/transport"
)

// This file lets the Lockers of one go-redis client share what they know of its servers. A program may
// have a Locker for each tenant or each request. Together they then have one history, one watch and
// one subscription for each server, which end when the last of them is closed.
//
// Each Locker keeps its own timer and its own restorations. The Lockers of a client may differ in
// these ways:
//
//   - In the TTL. A pause that a short TTL has cut short goes on when a longer one asks.
//   - In the prefix. Each Locker uses the marker that another has read, and writes its own in the
//     background for the other processes of its prefix.
//   - In the permissions of their keys. Each Locker gets a try if the marker is rejected, and the
//     polls take the keys of all Lockers by chance.
//   - In the names that a hook gives their keys on a Cluster or a Ring. Such Lockers share nothing,
//     because a key does not tell its server.

// shared is the state that the Monitors of one client have in common.
type shared struct {
	key   clientKey
	users int // the Monitors that have not been closed; clients.mu guards it

	open  context.Context // ends when the last Monitor is closed
	close context.CancelFunc

	mu sync.Mutex // also guards the values of byServer; it is never held while a request is awaited

	// byServer has an entry for each master of a Cluster and each shard of a Ring. A plain or a
	// Sentinel client has a single entry, which outlasts failovers. The nil key stands for all keys
	// whose server is not known.
	byServer map[transport.Server]*server
}

// A clientKey tells which Monitors share their state. A client that serves both alone and in a quorum
// has two states, because only the first judges whether its master was replaced.
type clientKey struct {
	identity transport.Identity // nil for a client of an unknown kind, which shares nothing
	inQuorum bool
}

// clients has the state of each client that has an open Monitor. The pointers are weak, so that a
// program which drops its Lockers without closing them leaks nothing.
var clients = struct {
	mu    sync.Mutex
	byKey map[clientKey]weak.Pointer[shared]
}{byKey: make(map[clientKey]weak.Pointer[shared])}

// join returns the state for key, and counts one more user of it.
func join(key clientKey) *shared {
	clients.mu.Lock()
	defer clients.mu.Unlock()
	sh := clients.byKey[key].Value()
	if sh == nil {
		sh = &shared{key: key, byServer: make(map[transport.Server]*server)}
		sh.open, sh.close = context.WithCancel(context.Background())
		sh.open.Done() // makes the channel now: one that is made in a synctest bubble belongs to that bubble
		if key.identity != nil {
			clients.byKey[key] = weak.Make(sh)
			runtime.AddCleanup(sh, forgetIfDropped, key)
		}
	}
	sh.users++
	return sh
}

func forgetIfDropped(key clientKey) {
	clients.mu.Lock()
	defer clients.mu.Unlock()
	if clients.byKey[key].Value() == nil {
		delete(clients.byKey, key)
	}
}

// Close must be called at most once. If m is the last Monitor of its client, it ends the polls and the
// subscriptions, and the next Locker of that client begins without a history.
//
// m stays usable, because a renewed lease outlasts its Locker: see untilClose.
func (m *Monitor) Close() {
	clients.mu.Lock()
	m.users--
	isLast := m.users == 0
	if isLast {
		delete(clients.byKey, m.key)
	}
	clients.mu.Unlock()
	if !isLast {
		return
	}
	m.close()
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, s := range m.byServer {
		s.watchers = nil
		s.pollConn.Close()
	}
}

// untilClose returns a context for a poll or a subscription that begins now. It ends with the last
// Close. After that, only a renewed lease causes such work, and the context never ends.
func (sh *shared) untilClose() context.Context {
	if sh.open.Err() != nil {
		return context.Background()
	}
	return sh.open
}
