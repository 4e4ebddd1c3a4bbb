package connect

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock/internal/transport"
)

// A login follows the password file for one server, or for all Sentinels.
//
// Nothing in a password shows whether it is half written, or has reached the file before the server. A server
// may also forget a new password, in a restart or a failover. So while it refuses the file's password, the login uses
// the last one that it has accepted, or else the first.
type login struct {
	user     string
	first    string
	current  func() string
	accepted atomic.Pointer[string]
}

// newLogin returns nil unless password comes from a file that is followed.
func newLogin(c credentials, user, password string) *login {
	if c.currentPassword == nil || password != c.password {
		return nil
	}
	l := &login{user: user, first: password, current: c.currentPassword}
	l.accepted.Store(&password)
	return l
}

// logIn calls try with each password in turn, until the server does not refuse one.
func (l *login) logIn(try func(password string) error) (err error) {
	for _, password := range slices.Compact([]string{l.current(), *l.accepted.Load(), l.first}) {
		err = try(password)
		if err == nil {
			l.accepted.Store(&password)
		}
		if !transport.IsAnswer(err) {
			break
		}
	}
	return err
}

// followOnServer makes the connections of client follow the password file, if its password is from there. It uses a
// hook, because a CredentialsProvider does not learn that the server has refused a password.
func followOnServer(c credentials, client *redis.Client) *redis.Client {
	if l := newLogin(c, client.Options().Username, client.Options().Password); l != nil {
		client.AddHook(l)
	}
	return client
}

// DialHook changes nothing.
func (*login) DialHook(next redis.DialHook) redis.DialHook { return next }

// ProcessPipelineHook changes nothing.
func (*login) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}

// ProcessHook replaces the password in the commands with which go-redis opens a connection.
func (l *login) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	const inHello = 4 // HELLO protocol AUTH user password
	return func(ctx context.Context, cmd redis.Cmder) error {
		args := cmd.Args()
		var at int
		switch {
		case cmd.Name() == "auth":
			at = len(args) - 1
		case cmd.Name() == "hello" && len(args) > inHello:
			at = inHello
		default:
			return next(ctx, cmd)
		}
		return l.logIn(func(password string) error {
			args[at] = password
			return next(ctx, cmd)
		})
	}
}

// authenticate logs in as go-redis would. With a user's name, a server without a password accepts any.
func (l *login) authenticate(ctx context.Context, conn *redis.Conn, password string) error {
	err := conn.AuthACL(ctx, cmp.Or(l.user, "default"), password).Err()
	if l.user == "" && transport.IsAnswer(err) && !redis.IsAuthError(err) { // Redis 5 has no users.
		return conn.Auth(ctx, password).Err()
	}
	return err
}

// followOnSentinels makes the connections to Sentinels follow the password file. go-redis gives their clients no
// hooks, so OnConnect logs in instead.
func followOnSentinels(c credentials, opts *redis.FailoverOptions) {
	l := newLogin(c, opts.SentinelUsername, opts.SentinelPassword)
	if l == nil {
		return
	}
	name := opts.ClientName // A connection can get its name only after the login.
	opts.SentinelUsername, opts.SentinelPassword, opts.SentinelAuthEmptyPassword, opts.ClientName = "", "", false, ""
	opts.DisableIdentity = true // saves the round trip that this login adds
	opts.OnConnect = func(ctx context.Context, conn *redis.Conn) (err error) {
		if isMaster := strings.Contains(conn.String(), transport.SentinelAddr); !isMaster {
			err = l.logIn(func(password string) error { return l.authenticate(ctx, conn, password) })
		}
		if err == nil && name != "" {
			err = conn.ClientSetName(ctx, name).Err()
		}
		return err
	}
}
