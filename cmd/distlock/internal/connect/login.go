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
func (c credentials) newLogin(user, password string) *login {
	if c.currentPassword == nil || password != c.password {
		return nil
	}
	l := &login{user: user, first: password, current: c.currentPassword}
	l.accepted.Store(&password)
	return l
}

// choose returns the password for a new connection. Once the file has changed, it calls try, which must log in.
func (l *login) choose(try func(password string) error) string {
	passwords := slices.Compact([]string{l.current(), *l.accepted.Load(), l.first})
	if len(passwords) == 1 {
		return passwords[0]
	}
	for _, password := range passwords {
		err := try(password)
		if err == nil {
			l.accepted.Store(&password)
			return password
		}
		if !transport.IsAnswer(err) {
			break
		}
	}
	return passwords[0]
}

// provider returns the CredentialsProvider of a client, or nil if l is nil. options returns the options of that client,
// which exists by the time of the first dial.
func (l *login) provider(options func() *redis.Options) func() (user, password string) {
	if l == nil {
		return nil
	}
	try := func(password string) error {
		o := options()
		trial := redis.NewClient(&redis.Options{
			Network: o.Network, Addr: o.Addr, Dialer: o.Dialer, DialTimeout: o.DialTimeout, DialerRetries: 1,
			MaxRetries: -1, Protocol: 2, DisableIdentity: true,
		})
		defer trial.Close()
		conn := trial.Conn()
		defer conn.Close()
		return l.authenticate(context.Background(), conn, password)
	}
	return func() (string, string) { return l.user, l.choose(try) }
}

// authenticate logs in as go-redis would. With a user's name, a server without a password accepts any.
func (l *login) authenticate(ctx context.Context, conn *redis.Conn, password string) error {
	err := conn.AuthACL(ctx, cmp.Or(l.user, "default"), password).Err()
	if l.user == "" && transport.IsAnswer(err) && !redis.IsAuthError(err) { // Redis 5 has no users.
		return conn.Auth(ctx, password).Err()
	}
	return err
}

// followOnSentinels makes the connections to Sentinels follow the password file. go-redis has no provider for their
// password, so OnConnect logs in instead.
func (c credentials) followOnSentinels(opts *redis.FailoverOptions) {
	l := c.newLogin(opts.SentinelUsername, opts.SentinelPassword)
	if l == nil {
		return
	}
	name := opts.ClientName // A connection can get its name only after the login.
	opts.SentinelUsername, opts.SentinelPassword, opts.SentinelAuthEmptyPassword, opts.ClientName = "", "", false, ""
	opts.DisableIdentity = true // saves the round trip that this login adds
	opts.OnConnect = func(ctx context.Context, conn *redis.Conn) (err error) {
		if isMaster := strings.Contains(conn.String(), transport.SentinelAddr); !isMaster {
			logIn := func(password string) error { return l.authenticate(ctx, conn, password) }
			err = logIn(l.choose(logIn))
		}
		if err == nil && name != "" {
			err = conn.ClientSetName(ctx, name).Err()
		}
		return err
	}
}
