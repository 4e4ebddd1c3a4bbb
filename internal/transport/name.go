package transport

import (
	"context"
	"fmt"
	"maps"
	"net"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"weak"

	"github.com/redis/go-redis/v9"
)

// ServerName implements [Topology].
func (t *topology) ServerName(s Server) string {
	if t.master != nil {
		return *t.master.description.Load()
	}
	if s != nil {
		return WithoutLogin(s.Addr())
	}
	switch inner := t.inner.(type) {
	case *redis.Client:
		return WithoutLogin(inner.Options().Addr)
	case *redis.Ring:
		return "the Ring of " + strings.Join(withoutLogins(slices.Sorted(maps.Values(inner.Options().Addrs))), ", ")
	case *redis.ClusterClient:
		if addrs := inner.Options().Addrs; len(addrs) > 0 {
			return "the Cluster at " + strings.Join(withoutLogins(addrs), ", ")
		} else if t.usesSentinels {
			return UnknownMaster
		}
	}
	return ""
}

// PasswordOption is the pattern for what precedes a password in a URL's options or in a connection string.
const PasswordOption = `(?i:password=|[?&,;](?:passwd|pass|pwd|auth)=)`

var (
	passwordOption = regexp.MustCompile(`(?s)(` + PasswordOption + `).*`) // Nothing tells where the password ends.

	// loginOfAddr ends at the last "@", because users forget to encode the characters of a password.
	loginOfAddr = regexp.MustCompile(`(?s)^(\w+://)?.*@`)

	// cutLogin matches a URL whose port is no number, as when a list was split at a comma in the password.
	cutLogin = regexp.MustCompile(`(?s)^(\w+://)[^/@[]*:\d*[^\d/?,@][^@]*$`)
)

// WithoutLogin returns an address as messages may show it. A program may have put a URL or user:password@host where go-redis
// expects host:port. Such a client is not refused, because its own Dialer may understand the address, and a quorum or a
// Cluster works with one bad address.
func WithoutLogin(addr string) string {
	if !strings.ContainsAny(addr, "@=") && !strings.Contains(addr, "://") { // Each vote comes here.
		return addr
	}
	addr = passwordOption.ReplaceAllString(cutLogin.ReplaceAllString(addr, "$1***"), "$1***")
	isPath := strings.IndexAny(addr, "/.@") == 0 // of a socket
	if isPath && !strings.Contains(addr, ":") {
		return addr
	}
	return loginOfAddr.ReplaceAllString(addr, "$1***@")
}

// WithoutLogins returns a text, such as the error of the program's own Dialer, with each address of the client as
// [WithoutLogin] shows it.
func (s *Settings) WithoutLogins(text string) string {
	for _, addr := range s.addrs {
		if public := WithoutLogin(addr); public != addr {
			text = strings.ReplaceAll(text, addr, public)
		}
	}
	return text
}

func withoutLogins(addrs []string) (public []string) {
	for _, addr := range addrs {
		public = append(public, WithoutLogin(addr))
	}
	return public
}

// UnknownMaster is the ServerName of a master behind Sentinels whose name and address are not known.
const UnknownMaster = "master behind Sentinel"

// TrackMaster adds a hook to the client, because go-redis keeps both the name and the address of the master private.
// The hook reads the address of each new connection, and sees no commands.
//
// The MasterName is in a closure, which reflection cannot read. A dial of the library's own would
// add load in an outage, and would come too late for the first error.
func (t *topology) TrackMaster(name string) {
	client, is := t.inner.(*redis.Client)
	if !is || !t.usesSentinels {
		return
	}
	w := &masterTracker{name: UnknownMaster}
	if name != "" {
		w.name = "master " + name + " behind Sentinel"
	}
	w.description.Store(&w.name)
	key := weak.Make(client)
	stored, exists := trackers.LoadOrStore(key, w)
	if t.master = stored.(*masterTracker); !exists {
		client.AddHook(w)
		runtime.AddCleanup(client, trackers.Delete, any(key))
	}
}

// trackers has the *masterTracker of each Sentinel client, by a weak pointer to the client. A hook cannot be
// removed, so all Lockers of a client share one.
var trackers sync.Map

// A masterTracker notes which master a Sentinel client has dialled last.
type masterTracker struct {
	name        string
	description atomic.Pointer[string]
}

// DialHook implements redis.Hook.
func (w *masterTracker) DialHook(next redis.DialHook) redis.DialHook {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := next(ctx, network, addr)
		var master net.Addr
		// The failure of a Sentinel is wrapped, unless ctx has ended.
		if failed, is := err.(*net.OpError); is && ctx.Err() == nil { //nolint:errorlint // see above
			master = failed.Addr
		} else if err == nil && conn != nil {
			master = conn.RemoteAddr()
		}
		if master != nil {
			w.description.Store(new(fmt.Sprintf("%v (%s)", master, w.name)))
		}
		return conn, err
	}
}

// ProcessHook implements redis.Hook.
func (*masterTracker) ProcessHook(next redis.ProcessHook) redis.ProcessHook { return next }

// ProcessPipelineHook implements redis.Hook.
func (*masterTracker) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}
