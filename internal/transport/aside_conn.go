package transport

import (
	"bufio"
	"context"
	"io"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
)

// A pubSubConn is the connection of a PubSub without channels. Only a PubSub gets a connection outside the pools with the
// client's dial hooks and credentials, and the client closes it when it is closed itself. A PubSub takes no other commands,
// so they go through the Conn that go-redis has used for its login.
type pubSubConn struct {
	login   atomic.Pointer[redis.Conn] // go-redis connects again when it gets new credentials
	pubSub  *redis.PubSub
	muffler muffler
}

// Process implements ownConn.
func (c *pubSubConn) Process(ctx context.Context, cmd redis.Cmder) error {
	err := c.muffler.reveal(c.login.Load().Process(ctx, cmd))
	cmd.SetErr(err)
	c.muffler.hidden.Store(nil) // The connection outlasts a NOSCRIPT.
	return err
}

// Close implements ownConn.
func (c *pubSubConn) Close() error { return c.pubSub.Close() }

// maxBlindLogin is how long a login waits for each answer of a server that has not just answered a PING. Nothing can
// interrupt a login of go-redis, not even the end of its client, so this is how long one may outlast Close.
const maxBlindLogin = time.Second

// connect returns a new connection to a server that is not loading its data. timeout is for each
// answer. With needsPingFirst, connect does not log in if acceptsInVain finds that the server does
// not answer.
func (s server) connect(ctx context.Context, timeout time.Duration, needsPingFirst bool) (ownConn, error) {
	ctx, cancel := context.WithTimeout(ctx, maxNewConnectionTime) // for a dialer without a timeout of its own
	defer cancel()
	loginTimeout := timeout
	if !needsPingFirst {
		loginTimeout = min(timeout, maxBlindLogin)
	} else if s.acceptsInVain(ctx, timeout) {
		return nil, errInVain
	}
	c := new(pubSubConn)
	clone := s.forPubSub().WithTimeout(loginTimeout)
	clone.Options().DisableIdentity = true // That would take a round trip of the pause.
	if clone.Options().StreamingCredentialsProvider != nil {
		clone.Options().Protocol = 2 // With 3, go-redis would send AUTH between the scripts, and its reply would pass for an answer.
	}
	clone.AddHook(&c.muffler)
	onConnect := clone.Options().OnConnect
	clone.Options().Limiter, clone.Options().OnConnect = nil, func(ctx context.Context, conn *redis.Conn) error {
		err := c.muffler.reveal(nil)
		if err == nil && onConnect != nil {
			err = c.muffler.reveal(onConnect(ctx, conn))
		}
		clone.Options().ReadTimeout, clone.Options().WriteTimeout = timeout, timeout
		c.login.Store(conn)
		return err
	}
	c.pubSub = clone.Subscribe(ctx)
	err := c.muffler.reveal(c.pubSub.Ping(ctx)) // No hook sees this PING.
	if err == nil {
		defer context.AfterFunc(ctx, func() { _ = c.Close() })()
		_, err = c.pubSub.ReceiveTimeout(ctx, timeout)
		if IsAnswer(err) && !redis.IsLoadingError(err) {
			err = nil // The user may lack the permission for PING.
		}
	}
	if err != nil {
		_ = c.Close()
		return nil, err
	}
	c.muffler.hidesAnswers.Store(true)
	return c, nil
}

// acceptsInVain reports whether a connection gets no answer, as from a server that hangs or from a proxy whose server is
// away. Each login on such a connection would be muffled, and so keep a circuit breaker from opening. A dial that fails
// shows nothing, because a dial hook may know another way.
func (s server) acceptsInVain(ctx context.Context, timeout time.Duration) bool {
	const dialTime = time.Second
	o := s.client.Options()
	dialCtx, cancel := context.WithTimeout(ctx, dialTime)
	defer cancel()
	conn, err := o.Dialer(dialCtx, o.Network, o.Addr)
	if err != nil {
		return false
	}
	defer conn.Close()
	ctx, cancel = context.WithTimeout(ctx, timeout)
	defer cancel()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })() // A dialer's connections may lack deadlines.
	if _, err = io.WriteString(conn, "*1\r\n$4\r\nping\r\n"); err == nil {
		_, err = bufio.NewReader(conn).ReadByte()
	}
	return err != nil
}
