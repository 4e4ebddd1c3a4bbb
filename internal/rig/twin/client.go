package twin

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/redlock"
	"github.com/lilith/distlock/single"
)

// Client returns a go-redis client that passes each command to handle, on the goroutine and with the
// context of the caller. handle sets the reply with [Answer] and returns the command's error.
//
// The client has ContextTimeoutEnabled and never retries. It calls dial only for subscriptions, which
// need a connection such as a [Wire]; if dial is nil, subscribing panics. name is the client's
// address. The client has no goroutines and need not be closed.
func Client(
	name string, handle func(ctx context.Context, cmd redis.Cmder) error, dial func(ctx context.Context) (net.Conn, error),
) *redis.Client {
	c := redis.NewClient(&redis.Options{
		Addr:                     name,
		PoolSize:                 1,
		MaxRetries:               -1,
		ContextTimeoutEnabled:    true,
		DisableIdentity:          true,
		MaintNotificationsConfig: &maintnotifications.Config{Mode: maintnotifications.ModeDisabled},
		Protocol:                 2,
		Dialer: func(ctx context.Context, _, _ string) (net.Conn, error) {
			if dial == nil {
				panic("twin: the client of " + name + " has no dial function")
			}
			return dial(ctx)
		},
	})
	c.AddHook(hook(handle))
	return c
}

// Lockers creates a [Client] for each of n nodes, and returns a constructor of Lockers over them: that of package
// single for one node, and that of redlock for more. handle and dial get the index of the node.
func Lockers(
	n int, handle func(node int, cmd redis.Cmder) error, dial func(ctx context.Context, node int) (net.Conn, error),
) func(distlock.Config) (*distlock.Locker, error) {
	clients := make([]redis.UniversalClient, n)
	for i := range clients {
		clients[i] = Client(fmt.Sprintf("node-%d", i+1),
			func(_ context.Context, cmd redis.Cmder) error { return handle(i, cmd) },
			func(ctx context.Context) (net.Conn, error) { return dial(ctx, i) })
	}
	return func(cfg distlock.Config) (*distlock.Locker, error) {
		if n == 1 {
			return single.New(clients[0], cfg)
		}
		return redlock.New(clients, cfg)
	}
}

// A hook handles every command, so that none needs a connection.
type hook func(ctx context.Context, cmd redis.Cmder) error

// DialHook implements redis.Hook.
func (hook) DialHook(next redis.DialHook) redis.DialHook { return next }

// ProcessHook implements redis.Hook. go-redis sends HELLO on each new connection. Its error makes
// go-redis use RESP2. go-redis calls ProcessHook anew for the redis.Conn of each login.
func (h hook) ProcessHook(redis.ProcessHook) redis.ProcessHook {
	var opened time.Time
	return func(ctx context.Context, cmd redis.Cmder) error {
		if cmd.Name() == "hello" {
			opened = time.Now()
			cmd.SetErr(Error("ERR unknown command 'hello'"))
			return cmd.Err()
		}
		if !opened.IsZero() {
			ctx = context.WithValue(ctx, openedKey{}, opened)
		}
		return h(ctx, cmd)
	}
}

type openedKey struct{}

// OpenedAt takes the context that a [Client] has passed with a command. If the command is on a connection outside the
// pool, as the questions of the watch are, it returns when that was opened.
func OpenedAt(ctx context.Context) (opened time.Time, isOutsideThePool bool) {
	opened, isOutsideThePool = ctx.Value(openedKey{}).(time.Time)
	return opened, isOutsideThePool
}

// ProcessPipelineHook implements redis.Hook. It handles the commands of a pipeline concurrently.
func (h hook) ProcessPipelineHook(redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, cmds []redis.Cmder) error {
		var inFlight sync.WaitGroup
		for _, cmd := range cmds {
			inFlight.Go(func() { cmd.SetErr(h(ctx, cmd)) })
		}
		inFlight.Wait()
		for _, cmd := range cmds {
			if err := cmd.Err(); err != nil && !errors.Is(err, redis.Nil) {
				return err
			}
		}
		return nil
	}
}

// Answer sets the reply of a command to the results of [Node.Do] and returns the command's error. It
// is an error if the type of the command does not fit the reply or is not supported.
func Answer(cmd redis.Cmder, value any, err error) error {
	if c, ok := cmd.(*redis.BoolCmd); ok && errors.Is(err, redis.Nil) { // SET with NX
		c.SetVal(false)
		return nil
	}
	if err == nil {
		err = fill(cmd, value)
	}
	cmd.SetErr(err)
	return err
}

func fill(cmd redis.Cmder, value any) error {
	ok := true
	switch c := cmd.(type) {
	case interface{ SetVal(val any) }: // *redis.Cmd and types that embed it
		c.SetVal(value)
	case interface{ SetVal(val string) }: // *redis.StringCmd, *redis.StatusCmd
		ok = setAs(c.SetVal, value)
	case *redis.IntCmd:
		ok = setAs(c.SetVal, value)
	case *redis.DurationCmd:
		ok = fillDuration(c, value)
	case *redis.BoolCmd:
		switch v := value.(type) {
		case int64:
			c.SetVal(v == 1)
		case string:
			c.SetVal(v == "OK")
		default:
			ok = false
		}
	case *redis.StringSliceCmd:
		var list []string
		list, ok = stringsOf(value)
		c.SetVal(list)
	case *redis.TimeCmd:
		ok = fillTime(c, value)
	default:
		ok = false
	}
	if !ok {
		return fmt.Errorf("twin: the reply of %s is a %T, which does not fit a %T", cmd.Name(), value, cmd)
	}
	return nil
}

func setAs[T any](setVal func(T), value any) bool {
	v, ok := value.(T)
	if ok {
		setVal(v)
	}
	return ok
}

// fillDuration sets the reply of PTTL. go-redis returns -1 and -2 as nanoseconds.
func fillDuration(c *redis.DurationCmd, value any) bool {
	ms, ok := value.(int64)
	if ms < 0 {
		c.SetVal(time.Duration(ms))
	} else {
		c.SetVal(time.Duration(ms) * time.Millisecond)
	}
	return ok
}

func stringsOf(value any) ([]string, bool) {
	values, ok := value.([]any)
	list := make([]string, len(values))
	for i := range values {
		s, isString := values[i].(string)
		list[i], ok = s, ok && isString
	}
	return list, ok
}

func fillTime(c *redis.TimeCmd, value any) bool {
	list, ok := stringsOf(value)
	if !ok || len(list) != 2 {
		return false
	}
	s, errSeconds := strconv.ParseInt(list[0], 10, 64)
	us, errMicros := strconv.ParseInt(list[1], 10, 64)
	c.SetVal(time.Unix(s, us*1000))
	return errSeconds == nil && errMicros == nil
}
