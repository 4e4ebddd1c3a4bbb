package transport

import (
	"context"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/scripts"
)

// This file finds out whether the hooks of a client give a key different names for different callers, as a hook does that
// puts the tenant of the context before each key. A pipeline has the context of its first request, so it may carry only
// requests whose keys the hooks would name in the same way.
//
// A hook can tell two callers apart only by a context value that it reads. So the context of a flight notes which values are
// read, and its commands note whether their keys were renamed. Two contexts have the same keys if each such value is equal
// in both, or is harmless in both: a flight has had it, and no key has ever been renamed.
//
// The first flight of a new Locker leaves before any of that is known. But the hooks run before go-redis writes the commands,
// so command.Args can still withhold a request that does not belong there. No script runs with another caller's keys.
//
// A withheld request returns to the queue, so nothing has to be undone. Whether a value is harmless
// depends on what the hooks have done so far:
//
//   - If they have renamed no key, a value is harmless once a flight with it was answered, and all
//     values are after eight. A new value leads its own flight.
//   - If they rename keys, no value is harmless. Any number of sessions can belong to one tenant,
//     and the next session to another. Pipelines go on as usual while the hooks read the same
//     values for all callers.
//   - If they rename keys and have read different values, keys vary. The Locker then works as with
//     NoPipelining.
//
// Through the Store, the same comparison decides whether callers share a queue of waiters, a
// runoff, a hand-over or a re-entry. So behind a hook that logs a request id, the first burst of a
// Locker takes a few more round trips, and its first eight waiters for a key ask for themselves.

const (
	// After so many harmless values under one context key, all its values count as harmless. Otherwise a hook that logs a
	// request id would end all pipelines. Until then each new value needs a flight of its own, so the number is small.
	manyValues = 8

	// maxInputs bounds the memory and the time of a comparison. go-redis itself reads a context key for each pool whose dial
	// fails. Those of a hook come earlier, in the first flight.
	maxInputs = 32
)

// A naming is what is known about how the hooks name keys. It never changes. nil means that nothing is known.
type naming struct {
	inputs  []input
	renames bool // a hook has renamed a key
}

// An input is a context key that a hook has read.
type input struct {
	key    any
	values []any // the distinct ones that flights have had, up to manyValues
}

func (in *input) has(value any) bool {
	return len(in.values) == manyValues || slices.ContainsFunc(in.values, func(v any) bool { return equal(v, value) })
}

// valueIn returns the value that a hook would get from a flight with ctx. A span of OpenTelemetry counts as no value: it
// names no key, and a client with a fixed prefix and redisotel must keep its pipelines.
func (in *input) valueIn(ctx context.Context) any {
	value := ctx.Value(in.key)
	if _, isSpan := value.(interface{ IsRecording() bool }); isSpan || value == nil {
		return nil
	}
	return context.WithoutCancel(ctx).Value(in.key) // That hides the value by which package context finds a cancellation.
}

// equal is == without its panic. A map or a slice equals nothing. Asking package reflect first would take several times as long.
func equal(a, b any) bool {
	defer func() { _ = recover() }()
	return a == b
}

func (n *naming) hasRenamed() bool { return n != nil && n.renames }

// keysVary reports whether the hooks rename keys, and have read different values for different callers.
func (n *naming) keysVary() bool {
	return n.hasRenamed() && slices.ContainsFunc(n.inputs, func(in input) bool { return len(in.values) > 1 })
}

// sameKeys reports whether the hooks name keys in the same way for a and b, as far as is known.
func (n *naming) sameKeys(a, b context.Context) bool {
	if n == nil {
		return true
	}
	for i := range n.inputs {
		in := &n.inputs[i]
		if !n.renames && len(in.values) == manyValues {
			continue
		}
		x, y := in.valueIn(a), in.valueIn(b)
		if equal(x, y) {
			continue
		}
		if areHarmless := !n.renames && in.has(x) && in.has(y); !areHarmless {
			return false
		}
	}
	return true
}

func (n *naming) needsInput(key any) bool {
	if n == nil {
		return true
	}
	return len(n.inputs) < maxInputs && !slices.ContainsFunc(n.inputs, func(in input) bool { return equal(in.key, key) })
}

// A hookWatch learns the naming of one client. Its methods are safe for concurrent use, and lock only if they have news.
type hookWatch struct {
	mu    sync.Mutex // for changes of known
	known atomic.Pointer[naming]
}

// update replaces the naming by a changed copy.
func (w *hookWatch) update(change func(*naming)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	var next naming
	if n := w.known.Load(); n != nil {
		next = naming{slices.Clone(n.inputs), n.renames}
	}
	change(&next)
	w.known.Store(&next)
}

// noteRead records that a hook has read the context value with that key.
func (w *hookWatch) noteRead(key any) {
	if isOfGoRedis(key) || !w.known.Load().needsInput(key) {
		return
	}
	w.update(func(n *naming) {
		if n.needsInput(key) {
			n.inputs = append(n.inputs, input{key: key})
		}
	})
}

// isOfGoRedis reports whether key is one that go-redis itself reads for each command. It names no key of Redis, and a client
// without hooks must not pay for comparing its values.
func isOfGoRedis(key any) bool {
	return key != nil && reflect.TypeOf(key).PkgPath() == goRedisPath
}

var goRedisPath = reflect.TypeFor[redis.Cmd]().PkgPath()

// noteRenamed records that a hook has renamed a key.
func (w *hookWatch) noteRenamed() {
	if !w.known.Load().hasRenamed() {
		w.update(func(n *naming) { n.renames = true })
	}
}

// noteValues records the values of a flight that has ended. Without an answer, a hook may have stopped the flight before
// another one could rename its keys, so its values are not known to be harmless.
func (w *hookWatch) noteValues(ctx context.Context, isAnswered bool) {
	known := w.known.Load()
	if known == nil || !isAnswered && !known.renames {
		return
	}
	for i := range known.inputs {
		value := known.inputs[i].valueIn(ctx)
		if known.inputs[i].has(value) {
			continue
		}
		w.update(func(n *naming) {
			if in := &n.inputs[i]; !in.has(value) {
				in.values = append(slices.Clip(in.values), value)
			}
		})
	}
}

// A watchedContext is the context of a flight. It has the values of a caller's context, and never ends.
type watchedContext struct {
	backend.Detached
	hooks *hookWatch
}

// Value implements context.Context.
func (c *watchedContext) Value(key any) any {
	c.hooks.noteRead(key)
	return c.Context.Value(key)
}

// SameKeys reports whether the client's hooks name keys in the same way for a and b. Before its first request, it knows of no
// difference.
func (c *Client) SameKeys(a, b context.Context) bool { return c.hooks.known.Load().sameKeys(a, b) }

// KeysVary reports whether the client's hooks have been seen to rename keys, for callers that they can tell apart. Each request
// then goes alone, as with NoPipelining. It never goes back to false.
func (c *Client) KeysVary() bool { return c.hooks.known.Load().keysVary() }

// RenamesKeys reports whether a hook of a sharded client has renamed a key. The server of a key is not known then.
func (c *Client) RenamesKeys() bool { return c.IsSharded() && c.hooks.known.Load().hasRenamed() }

// WithValuesOf returns kept with those values of ctx that the client's hooks have read so far. After a request with ctx,
// the result names keys as ctx does, but neither reads ctx again nor keeps it in memory.
//
// A handle must not keep the context of its call, because a web framework may reuse that context,
// and a large one would stay in memory.
func (c *Client) WithValuesOf(kept, ctx context.Context) context.Context {
	if known := c.hooks.known.Load(); known != nil {
		for _, in := range known.inputs {
			if value := in.valueIn(ctx); value != nil && in.key != nil && equal(in.key, in.key) { // WithValue would panic otherwise.
				kept = context.WithValue(kept, in.key, value) //nolint:fatcontext // at most maxInputs
			}
		}
	}
	return kept
}

// ValuesOf returns a context that can stand for ctx after a request with ctx: see [Client.WithValuesOf]. With NoPipelining it
// is not known what the hooks read, so that is ctx itself.
func (s *Sender) ValuesOf(ctx context.Context) context.Context {
	if s.options.NoPipelining {
		return ctx
	}
	return s.client.WithValuesOf(context.Background(), ctx)
}

// sameKeysAsFirst returns those of the taken requests that may share a pipeline with the first one. The others go back into
// the queue, where the first of them leads the next flight.
func (l *lane) sameKeysAsFirst(taken []*Request, known *naming) []*Request {
	if len(taken) < 2 {
		return taken
	}
	followers := slices.DeleteFunc(taken[1:], func(r *Request) bool {
		stays := !known.sameKeys(taken[0].Context, r.Context)
		if stays {
			l.insert(r)
		}
		return stays
	})
	return taken[:1+len(followers)]
}

// checkKeys notes whether a hook has renamed the key of c, and withholds c if what is known by now forbids its flight to
// carry it. args are its arguments.
func (c *command) checkKeys(args []any) {
	f := c.flight
	hooks, first := &f.lane.sender.client.hooks, f.requests[0]
	if key, _ := args[scripts.FirstKey].(string); key != c.request.Key() {
		hooks.noteRenamed()
	}
	if known := hooks.known.Load(); known != f.checkedBy && c.request != first && !c.isWithheld {
		c.isWithheld = !known.sameKeys(first.Context, c.request.Context)
	}
}
