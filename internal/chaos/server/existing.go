package server

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock/internal/advice/remedy"
	"github.com/lilith/distlock/internal/transport"
)

// An Existing server belongs to the user. It is neither stopped nor configured.
type Existing struct {
	Login            *redis.Options
	Prefix           string // of the keys that faults may change
	OwnsPrefix       bool   // no other program has keys with the Prefix
	AllowDestructive bool   // faults may change all keys and settings

	client *redis.Client
}

// Dial implements [Server].
func (f *Existing) Dial(ctx context.Context) (net.Conn, error) {
	if f.Login.Dialer != nil {
		return f.Login.Dialer(ctx, f.Login.Network, f.Login.Addr)
	}
	if f.Login.TLSConfig != nil {
		d := tls.Dialer{Config: f.Login.TLSConfig}
		return d.DialContext(ctx, f.Login.Network, f.Login.Addr)
	}
	var d net.Dialer
	return d.DialContext(ctx, f.Login.Network, f.Login.Addr)
}

// Admin implements [Server].
func (f *Existing) Admin() *redis.Client { return f.client }

// Crash does nothing: only the proxy simulates the crash.
func (f *Existing) Crash(context.Context) error { return nil }

// Erase is unsupported. The run_id would not change, as it does when a real server loses its data in
// a restart, so a restart guard could not detect the loss.
func (f *Existing) Erase() error {
	return fmt.Errorf("%w: existing servers are not restarted; use a fault of row KeysLost to delete their data", ErrUnsupported)
}

// Restore is unsupported, as Erase is.
func (f *Existing) Restore() error { return f.Erase() }

// Promote is unsupported, as Erase is.
func (f *Existing) Promote(context.Context) error { return ErrUnsupported }

// Start implements [Server].
func (f *Existing) Start(ctx context.Context) error {
	if f.client != nil {
		return nil
	}
	login := *f.Login
	f.client = redis.NewClient(adminOptions(&login))
	if err := f.client.Ping(ctx).Err(); err != nil {
		return fmt.Errorf("%s: %w", transport.WithoutLogin(f.Login.Addr), remedy.Censor(err, transport.Of(f.client)))
	}
	return nil
}

// Remember implements [Server].
func (f *Existing) Remember(context.Context) error { return ErrUnsupported }

// Jump implements [Server].
func (f *Existing) Jump(ctx context.Context, by time.Duration) error {
	prefix := f.Prefix
	switch {
	case f.AllowDestructive:
		prefix = ""
	case f.Prefix == "":
		return fmt.Errorf("%w: it would change all keys; set Prefix or AllowDestructive", ErrUnsupported)
	}
	keys, err := Keys(ctx, f.client, prefix)
	if err != nil {
		return err
	}
	keys, err = f.Changeable(ctx, keys)
	if err != nil {
		return err
	}
	return jumpKeys(ctx, f.client, by, keys)
}

// SetClock implements [Server].
func (f *Existing) SetClock() {}

// Refuse implements [Server].
func (f *Existing) Refuse(_ context.Context, c Refusal) (func(string) string, error) {
	return answers(c), nil
}

// Permits returns an error for commands that may destroy other data than that of locks.
func (f *Existing) Permits(args []any) error {
	if f.AllowDestructive || len(args) == 0 {
		return nil
	}
	name := strings.ToUpper(fmt.Sprint(args[0]))
	switch name {
	case "FLUSHALL", "FLUSHDB", "SWAPDB", "CONFIG", "ACL", "DEBUG", "SHUTDOWN", "REPLICAOF", "SLAVEOF",
		"FAILOVER", "CLUSTER", "MODULE", "MIGRATE":
		return fmt.Errorf("%w: %s needs AllowDestructive", ErrUnsupported, name)
	case "SCRIPT":
		if len(args) > 1 && strings.EqualFold(fmt.Sprint(args[1]), "flush") {
			return fmt.Errorf("%w: SCRIPT FLUSH needs AllowDestructive", ErrUnsupported)
		}
	case "DEL", "UNLINK":
		for _, key := range args[1:] {
			if !IsOf(f.Prefix, fmt.Sprint(key)) {
				return fmt.Errorf("%w: %v does not have the Prefix %q", ErrUnsupported, key, f.Prefix)
			}
		}
	}
	return nil
}

// Close implements [Server].
func (f *Existing) Close(context.Context) error {
	if f.client == nil {
		return nil
	}
	if err := f.client.Close(); !errors.Is(err, redis.ErrClosed) {
		return err
	}
	return nil
}

// IsForbidden reports whether err says that the user may not run a command, or that the server has
// none of that name, as with services that disable it.
func IsForbidden(err error) bool {
	return redis.HasErrorPrefix(err, "NOPERM") || redis.HasErrorPrefix(err, "unknown command")
}
