package diagnose

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock/internal/advice/remedy"
	"github.com/lilith/distlock/internal/retry"
	"github.com/lilith/distlock/internal/transport"
)

// A caller makes the calls of go-redis that are no operations of a lock. As in package transport,
// go-redis gets a context that never ends, and only the wait is bounded.
type caller struct {
	client *transport.Client
	server string
	limit  time.Duration // of one wait
}

func (e *examination) caller(server string) caller {
	return caller{e.client, server, retry.LongestWait(e.timeout)} // what a lock's request gets, with its login
}

// maxAbandoned bounds the goroutines that repeated checks leave with a server that hangs.
const maxAbandoned = 32

// abandoned counts the calls that go on after their wait has ended.
var abandoned = struct {
	sync.Mutex
	count map[caller]int
}{count: make(map[caller]int)}

func (c caller) addAbandoned(delta int) (total int) {
	abandoned.Lock()
	defer abandoned.Unlock()
	abandoned.count[c] += delta
	if total = abandoned.count[c]; total == 0 {
		delete(abandoned.count, c)
	}
	return total
}

func (c caller) bound(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, c.limit, c.timeoutError())
}

func (c caller) timeoutError() error {
	return &transport.TimeoutError{Missing: transport.NoAnswer, Limit: c.limit}
}

// errPanic is the error of a client that implements only a part of its interface.
var errPanic = errors.New("the client panics")

type result[T any] struct {
	value T
	err   error
}

// call starts fn, even if ctx has ended, and waits for it until ctx or c's limit ends.
func call[T any](ctx context.Context, c caller, fn func(context.Context) (T, error)) (value T, err error) {
	if c.addAbandoned(0) >= maxAbandoned {
		return value, fmt.Errorf("%w to earlier checks", c.timeoutError())
	}
	ctx, cancel := c.bound(ctx)
	defer cancel()
	done, gaveUp := make(chan result[T]), make(chan struct{})
	go func() { // ends when go-redis returns, at the latest when the client is closed
		var r result[T]
		defer func() {
			if reason := recover(); reason != nil {
				r.err = fmt.Errorf("%w: %v", errPanic, reason)
			}
			select {
			case done <- r:
			case <-gaveUp:
				c.addAbandoned(-1)
			}
		}()
		r.value, r.err = fn(context.WithoutCancel(ctx))
	}()
	select {
	case r := <-done:
		return r.value, r.err
	case <-ctx.Done():
		c.addAbandoned(1)
		close(gaveUp)
		return value, context.Cause(ctx)
	}
}

// hedge is call for a request that go-redis sends to any server of a Cluster, perhaps to one that
// hangs. It starts further calls until one is answered.
func hedge[T any](ctx context.Context, c caller, fn func(context.Context) (T, error)) (value T, err error) {
	const maxCalls = 20
	ctx, cancel := c.bound(ctx)
	defer cancel()
	results := make(chan result[T])
	for next := time.After(0); ; {
		select {
		case <-next:
			next = time.After(c.limit / maxCalls)
			go func() {
				value, err := call(ctx, c, fn)
				select {
				case results <- result[T]{value, err}:
				case <-ctx.Done():
				}
			}()
		case r := <-results:
			if isAnswered(r.err) {
				return r.value, r.err
			}
			err = cmp.Or(err, r.err)
		case <-ctx.Done():
			return value, cmp.Or(err, context.Cause(ctx))
		}
	}
}

func isAnswered(err error) bool { return err == nil || transport.IsAnswer(err) }

// send sends cmds through the same hooks and pool as a lock's requests, and returns the first error. After an error,
// go-redis may still be using them.
func (v *visit) send(ctx context.Context, to transport.Commander, cmds ...redis.Cmder) error {
	defer v.progress()
	_, err := call(ctx, v.caller(v.name), func(ctx context.Context) ([]redis.Cmder, error) {
		if v.cfg.NoPipelining || v.client.Kind == transport.Unknown {
			for _, cmd := range cmds {
				if err := to.Process(ctx, cmd); err != nil {
					return nil, err
				}
			}
			return nil, nil
		}
		pipe := to.Pipeline()
		for _, cmd := range cmds {
			_ = pipe.Process(ctx, cmd) // only adds it to the pipeline
		}
		return pipe.Exec(ctx)
	})
	return err
}

// eval runs a script, which a hook that renames keys treats like those of a lock.
func (v *visit) eval(ctx context.Context, script string, keys ...any) error {
	err := v.send(ctx, v.client, redis.NewCmd(ctx, append([]any{"eval", script, len(keys)}, keys...)...))
	return remedy.InScript(err, script, v.cfg.FailoverGuard > 0)
}
