package chaos

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lilith/distlock/internal/chaos/check"
	"github.com/lilith/distlock/internal/chaos/effect"
	"github.com/lilith/distlock/internal/chaos/server"
	"github.com/lilith/distlock/internal/scripts"
)

// nodeKeys are the keys of locks on a node, sorted.
type nodeKeys struct {
	all  []string
	held []string // locks that exist
	free []string // locks that do not exist, but have a fencing counter
}

// keysOf returns the keys of locks on a node. If w has a method Prefix, it returns only keys with
// that prefix. It leaves out other programs' data on a shared server.
func keysOf(ctx context.Context, w World, n Node) (k nodeKeys, err error) {
	prefix := ""
	if p, ok := w.(interface{ Prefix() string }); ok {
		prefix = p.Prefix()
	}
	var present []string
	for cursor := "0"; ; {
		answer, err := n.Do(ctx, "scan", cursor, "match", "*"+server.EscapeGlob(prefix)+"*", "count", 1000)
		if err != nil {
			return k, err
		}
		page, ok := answer.([]any)
		if !ok || len(page) != 2 {
			return k, fmt.Errorf("chaos: SCAN on %s answered %v", n.Name(), answer)
		}
		names, _ := page[1].([]any)
		for _, name := range names {
			if key := fmt.Sprint(name); server.IsOf(prefix, key) {
				present = append(present, key)
			}
		}
		if cursor = fmt.Sprint(page[0]); cursor == "0" {
			break
		}
	}
	slices.Sort(present)
	present = slices.Compact(present) // SCAN may return a key twice
	changeable := present
	if s := sharedServer(n); s != nil {
		changeable, err = s.Changeable(ctx, present)
		if err != nil {
			return k, fmt.Errorf("chaos: reading the keys on %s: %w", n.Name(), err)
		}
	}
	var counters []string
	for _, key := range changeable {
		counters = k.add(key, prefix, counters)
	}
	slices.Sort(counters)
	for _, lock := range counters {
		if _, there := slices.BinarySearch(present, lock); !there {
			k.free = append(k.free, lock)
		}
	}
	return k, nil
}

// sharedServer returns the server of n if faults must spare other programs' data on it, or nil.
func sharedServer(n Node) *server.Existing {
	if n, ok := n.(*node); ok {
		if s, ok := n.s.(*server.Existing); ok && s.IsShared() {
			return s
		}
	}
	return nil
}

// add adds a key to the list it belongs to. It returns counters with the lock
// appended if the key is a fencing counter.
func (k *nodeKeys) add(name, prefix string, counters []string) []string {
	k.all = append(k.all, name)
	if !check.IsCompanion(name) {
		k.held = append(k.held, name)
	}
	tagged, isCounter := strings.CutSuffix(name, ":fence")
	if !isCounter {
		return counters
	}
	// The counter is {lock}:fence, {slot}lock:fence, or lock:fence if the lock has a hash tag.
	inside, after, _ := strings.Cut(strings.TrimPrefix(tagged, "{"), "}")
	for _, lock := range []string{inside, after, tagged} {
		if strings.HasPrefix(lock, prefix) && scripts.FenceKey(lock) == name {
			return append(counters, lock)
		}
	}
	return counters
}

var errNoKey = errors.New("chaos: the node has no suitable key")

// pickKey returns one of the keys that from selects on n. It waits briefly if there is none.
func pickKey(ctx context.Context, w World, n Node, i int, from func(nodeKeys) []string) (string, error) {
	var k nodeKeys
	var err error
	awaitTarget(ctx, n, func() bool {
		k, err = keysOf(ctx, w, n)
		return err != nil || len(from(k)) > 0
	})
	if err != nil {
		return "", err
	}
	names := from(k)
	if len(names) == 0 {
		return "", errNoKey
	}
	return names[uint(i)%uint(len(names))], nil
}

// deleteOne deletes one of the locks' keys on node i.
func deleteOne(ctx context.Context, w World, i, which int, from func(nodeKeys) []string) (heal func(context.Context) error, err error) {
	n, err := nodeAt(w, i)
	if err != nil {
		return nil, err
	}
	key, err := pickKey(ctx, w, n, which, from)
	if err != nil {
		return nil, err
	}
	return nothing, deleteKey(ctx, n, key)
}

// deleteKey deletes a key, and notes it for the history. It fails if the key has gone meanwhile.
func deleteKey(ctx context.Context, n Node, key string) error {
	observed(ctx).in.Key = key
	deleted, err := n.Do(ctx, "del", key)
	switch {
	case err != nil:
		return noteCommand(ctx, n, err)
	case deleted == int64(0):
		return errNoKey
	}
	noteChange(ctx, n)
	boardOf(ctx, n).End(effect.Key(key))
	return nil
}

// awaitKeys waits until ready returns true for the keys on node i, or until ctx ends.
func awaitKeys(ctx context.Context, w World, i int, ready func(nodeKeys) bool) error {
	n, err := nodeAt(w, i)
	if err != nil {
		return err
	}
	for {
		k, err := keysOf(ctx, w, n)
		if err != nil || ready(k) {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(2 * time.Millisecond):
		}
	}
}
