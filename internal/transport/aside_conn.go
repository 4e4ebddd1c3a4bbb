package transport

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
)

// A pubSubConn is the connection of a PubSub without channels. Only a PubSub gets a connection outside the pools with the
// client's dial hooks and credentials, and the client closes it when it is closed itself. A PubSub takes no other commands,
// so they go through the Conn that go-redis has used for its login.
type pubSubConn struct {
	login   *redis.Conn
	pubSub  *redis.PubSub
	muffler muffler
}

// Process implements ownConn.
func (c *pubSubConn) Process(ctx context.Context, cmd redis.Cmder) error {
	err := c.login.Process(ctx, cmd)
	if hidden := c.muffler.hidden.Swap(nil); hidden != nil {
		err = *hidden
		cmd.SetErr(err)
	}
	return err
}

// Close implements ownConn.
func (c *pubSubConn) Close() error { return c.pubSub.Close() }

// connect returns a new connection to a server that is not loading its data. timeout is for each answer. isInDoubt means
// that the login may fail.
func (s server) connect(ctx context.Context, timeout time.Duration, isInDoubt bool) (ownConn, error) {
	ctx, cancel := context.WithTimeout(ctx, maxNewConnectionTime) // for a dialer without a timeout of its own
	defer cancel()
	if isInDoubt && s.acceptsInVain(ctx, timeout) {
		return nil, errInVain
	}
	c := new(pubSubConn)
	clone := s.forPubSub().WithTimeout(timeout)
	clone.Options().DisableIdentity = true // That would take a round trip of the pause.
	onConnect := clone.Options().OnConnect
	clone.Options().Limiter, clone.Options().OnConnect = nil, func(ctx context.Context, conn *redis.Conn) error {
		c.login = conn
		if onConnect != nil {
			return onConnect(ctx, conn)
		}
		return nil
	}
	c.pubSub = clone.Subscribe(ctx)
	err := c.pubSub.Ping(ctx) // No hook sees this PING, so a circuit breaker does not count a LOADING.
	if err == nil {
		_, err = c.pubSub.ReceiveTimeout(ctx, timeout)
		if IsAnswer(err) && !redis.IsLoadingError(err) {
			err = nil // The user may lack the permission for PING.
		}
	}
	if err != nil {
		_ = c.Close()
		return nil, err
	}
	c.login.AddHook(&c.muffler)
	return c, nil
}

// A muffler is the innermost hook of a connection. The program's hooks get redis.Nil in place of any error, because no circuit
// breaker takes that for a failure.
//
// It cannot serve a login. go-redis would take redis.Nil for a refusal of HELLO, and turn the client's cache off for good.
type muffler struct{ hidden atomic.Pointer[error] }

// ProcessHook implements redis.Hook.
func (m *muffler) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		err := next(ctx, cmd)
		if err == nil {
			m.hidden.Store(nil) // A hook may have repeated the command.
			return nil
		}
		m.hidden.Store(&err)
		cmd.SetErr(redis.Nil)
		return redis.Nil
	}
}

// DialHook implements redis.Hook.
func (*muffler) DialHook(next redis.DialHook) redis.DialHook { return next }

// ProcessPipelineHook implements redis.Hook.
func (*muffler) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}
