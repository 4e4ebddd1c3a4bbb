package twin

import (
	"maps"
	"slices"
	"strings"
	"time"
)

// kind is a key's type.
type kind uint8

const (
	stringKind kind = iota
	hashKind        // its fields are not kept
	zsetKind
)

func (k kind) String() string {
	switch k {
	case hashKind:
		return "hash"
	case zsetKind:
		return "zset"
	}
	return "string"
}

// An entry is the content of a key.
type entry struct {
	value    string
	zset     zset
	deadline int64 // in ms since the epoch, by the node's clock; 0 for never
	kind     kind
}

// expired is keyIsExpired of Redis: a key exists through the millisecond of its deadline.
func (e *entry) expired(nowMS int64) bool { return e.deadline != 0 && nowMS > e.deadline }

// A keyspace has the keys of a node. Expired ones are deleted on access, and when there are many keys.
type keyspace struct {
	entries map[string]entry
	sweepAt int // number of entries at which expired ones are deleted
}

// sweepAtLeast is the least value of sweepAt.
const sweepAtLeast = 64

func newKeyspace() keyspace {
	return keyspace{entries: make(map[string]entry), sweepAt: sweepAtLeast}
}

// find returns the entry of a key, and deletes it if it has expired.
func (k *keyspace) find(key string, nowMS int64) (entry, bool) {
	e, ok := k.entries[key]
	if ok && e.expired(nowMS) {
		delete(k.entries, key)
		return entry{}, false
	}
	return e, ok
}

func (k *keyspace) put(key string, e entry, nowMS int64) {
	k.entries[key] = e
	if len(k.entries) >= k.sweepAt {
		k.sweep(nowMS)
		k.sweepAt = max(sweepAtLeast, 2*len(k.entries))
	}
}

func (k *keyspace) sweep(nowMS int64) {
	for key, e := range k.entries {
		if e.expired(nowMS) {
			delete(k.entries, key)
		}
	}
}

// remove deletes a key and reports whether it existed.
func (k *keyspace) remove(key string, nowMS int64) bool {
	_, ok := k.find(key, nowMS)
	delete(k.entries, key)
	return ok
}

// pttl is the command. It returns -2 if the key does not exist and -1 if it never expires.
func (k *keyspace) pttl(key string, nowMS int64) int64 {
	e, ok := k.find(key, nowMS)
	switch {
	case !ok:
		return -2
	case e.deadline == 0:
		return -1
	}
	return e.deadline - nowMS
}

// A Key is one key of a [Node].
type Key struct {
	Name  string
	Type  string // "string", "hash" or "zset"
	Value string // of a string; the members of a zset in order, one a line

	// Deadline is the last millisecond of the key by the node's clock, since the Unix epoch, or 0 if
	// it never expires.
	Deadline time.Duration
}

// Keys returns the keys that exist at now, sorted by name. It does not count as an access.
func (n *Node) Keys(now time.Duration) []Key {
	keys := make([]Key, 0, len(n.keys.entries))
	for name, e := range n.keys.entries {
		if !e.expired(now.Milliseconds()) {
			value := e.value
			if e.kind == zsetKind {
				value = strings.Join(e.zset.names(), "\n")
			}
			keys = append(keys, Key{name, e.kind.String(), value, time.Duration(e.deadline) * time.Millisecond})
		}
	}
	slices.SortFunc(keys, func(a, b Key) int { return strings.Compare(a.Name, b.Name) })
	return keys
}

// Size returns the number of keys in memory, including expired ones.
func (n *Node) Size() int { return len(n.keys.entries) }

// Evict deletes a key, as Redis does when its memory is full, and reports whether it existed.
func (n *Node) Evict(now time.Duration, key string) bool {
	return n.keys.remove(key, now.Milliseconds())
}

// Expire deletes all expired keys. Redis does so within about 100 ms of their deadlines, but a Node
// only on access. This matters if its clock jumps forward and soon back.
func (n *Node) Expire(now time.Duration) { n.keys.sweep(now.Milliseconds()) }

func (k *keyspace) clone() keyspace {
	return keyspace{entries: maps.Clone(k.entries), sweepAt: k.sweepAt}
}
