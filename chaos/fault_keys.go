package chaos

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/effect"
)

// FlushAll runs FLUSHALL on a node. It destroys all data on it.
type FlushAll struct{ Node int }

// Row implements [Fault].
func (FlushAll) Row() history.Row { return history.KeysLost }

func (f FlushAll) String() string { return fmt.Sprintf("FLUSHALL on node %d", f.Node) }

// Target implements [Fault].
func (f FlushAll) Target(w World) (node, client string) { return nodeName(w, f.Node), "" }

// Breaks implements [Fault].
func (FlushAll) Breaks() history.Assumption { return history.KeptMemory }

// Inject implements [Fault].
func (f FlushAll) Inject(ctx context.Context, w World) (func(context.Context) error, error) {
	heal, err := do(ctx, w, f.Node, "flushall")
	if err == nil {
		boardOf(ctx, w.Nodes()[f.Node]).EndKeys()
	}
	return heal, err
}

// DeleteLock deletes a lock's key on one node, as an operator might.
type DeleteLock struct {
	Node int
	Pick int // index of the lock among those on the node, sorted by name, modulo their number
}

// Row implements [Fault].
func (DeleteLock) Row() history.Row { return history.KeysLost }

func (f DeleteLock) String() string { return fmt.Sprintf("DEL of a lock on node %d", f.Node) }

// Target implements [Fault].
func (f DeleteLock) Target(w World) (node, client string) { return nodeName(w, f.Node), "" }

// Breaks implements [Fault].
func (DeleteLock) Breaks() history.Assumption { return history.KeptMemory }

// Aim implements [Aimed]. It waits until the node has a lock.
func (f DeleteLock) Aim(ctx context.Context, w World) error {
	return awaitKeys(ctx, w, f.Node, func(k nodeKeys) bool { return len(k.held) > 0 })
}

// Inject implements [Fault].
func (f DeleteLock) Inject(ctx context.Context, w World) (func(context.Context) error, error) {
	return deleteOne(ctx, w, f.Node, f.Pick, func(k nodeKeys) []string { return k.held })
}

// Evict deletes one random key on a node, as Redis does when it reaches maxmemory. The key may be a
// lock, a fencing counter or a tombstone.
type Evict struct {
	Node int
	Pick int // index of the key, sorted by name, modulo their number
}

// Row implements [Fault].
func (Evict) Row() history.Row { return history.KeysLost }

func (f Evict) String() string { return fmt.Sprintf("eviction of a key on node %d", f.Node) }

// Target implements [Fault].
func (f Evict) Target(w World) (node, client string) { return nodeName(w, f.Node), "" }

// Breaks implements [Fault].
func (Evict) Breaks() history.Assumption { return history.KeptMemory }

// Inject implements [Fault].
func (f Evict) Inject(ctx context.Context, w World) (func(context.Context) error, error) {
	return deleteOne(ctx, w, f.Node, f.Pick, func(k nodeKeys) []string { return k.all })
}

// Usurp replaces a lock's key by a hash, as another program might, until it is healed.
type Usurp struct {
	Node int
	Pick int // index of the lock, sorted by name, modulo their number

	// Overwrite replaces a lock that is held. Otherwise the key of a free lock is used.
	Overwrite bool
}

// Row implements [Fault].
func (Usurp) Row() history.Row { return history.WrongType }

func (f Usurp) String() string {
	if f.Overwrite {
		return fmt.Sprintf("lock overwritten with a hash on node %d", f.Node)
	}
	return fmt.Sprintf("hash under a lock's name on node %d", f.Node)
}

// Target implements [Fault].
func (f Usurp) Target(w World) (node, client string) { return nodeName(w, f.Node), "" }

// Breaks implements [Fault]. The node loses a lock that is overwritten.
func (f Usurp) Breaks() history.Assumption {
	if f.Overwrite {
		return history.KeptMemory
	}
	return ""
}

// Aim implements [Aimed]. It waits for a suitable key.
func (f Usurp) Aim(ctx context.Context, w World) error {
	return awaitKeys(ctx, w, f.Node, func(k nodeKeys) bool { return len(f.names(k)) > 0 })
}

func (f Usurp) names(k nodeKeys) []string {
	if f.Overwrite {
		return k.held
	}
	return k.free
}

// Inject implements [Fault].
func (f Usurp) Inject(ctx context.Context, w World) (func(context.Context) error, error) {
	n, err := nodeAt(w, f.Node)
	if err != nil {
		return nil, err
	}
	key, err := pickKey(ctx, w, n, f.Pick, f.names)
	if err != nil {
		return nil, err
	}
	observed(ctx).in.Key = key
	if f.Overwrite {
		if err := deleteKey(ctx, n, key); err != nil {
			return nil, err
		}
	}
	heal := func(ctx context.Context) error {
		if sharedServer(n) != nil { // Another program may have stored data under this name meanwhile.
			_, err := n.Do(ctx, "hdel", key, "owner")
			if err == nil || strings.Contains(err.Error(), "WRONGTYPE") {
				return nil
			}
			if !errors.Is(err, ErrUnsupported) { // A user without +hdel must still get rid of the hash.
				return err
			}
		}
		// The hash may be gone. Then a lock is a string, or a sorted set of readers, and must stay.
		// Unlike TYPE, every user of locks may run these commands.
		for _, read := range [][]any{{"get", key}, {"zrange", key, 0, 0}} {
			if _, err := n.Do(ctx, read...); err == nil || !strings.Contains(err.Error(), "WRONGTYPE") {
				return err
			}
		}
		_, err := n.Do(ctx, "del", key)
		return err
	}
	// This fails if a client has acquired the lock meanwhile, so the lock is not overwritten.
	store := func(ctx context.Context) error {
		_, err := n.Do(ctx, "hset", key, "owner", "another program")
		if err != nil && f.Overwrite {
			return errors.New("chaos: the lock was deleted, but not replaced: " + err.Error())
		}
		return err
	}
	return occupy(ctx, n, effect.Key(key), store, heal)
}
