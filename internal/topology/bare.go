package topology

import (
	"reflect"
	"sync/atomic"

	"github.com/redis/go-redis/v9"
)

// A Bareness tells whether a command goes to one server without passing through code of the
// program that may block for any time. Connections and recorders of metrics are trusted not to.
type Bareness struct {
	client, server *hookList // nil if the client has such code besides hooks, or if its hooks are not known
}

// BarenessOf examines c and server, the client of one of its servers.
func (c *Client) BarenessOf(server *redis.Client) Bareness {
	if server == nil || reflect.TypeOf(c.Outer) != reflect.TypeOf(c.Inner) || hasCallbacks(server.Options()) {
		return Bareness{}
	}
	return Bareness{hooksOf(c.Inner), hooksOf(server)}
}

// IsBare reports whether there is no such code: no wrapper, no hook, no Limiter and no callback of a
// login. A program may add a hook at any time.
func (b Bareness) IsBare() bool { return isEmpty(b.client) && isEmpty(b.server) }

func hasCallbacks(o *redis.Options) bool {
	return o.Limiter != nil || o.OnConnect != nil ||
		o.CredentialsProvider != nil || o.CredentialsProviderContext != nil || o.StreamingCredentialsProvider != nil
}

// A hookList is where AddHook publishes the hooks of a client. The struct has further fields.
type hookList = atomic.Pointer[struct{ hooks []redis.Hook }]

func isEmpty(l *hookList) bool { return l != nil && len(l.Load().hooks) == 0 }

// hooksOf returns the hooks of client, for reading. go-redis has no method for that, so hooksOf looks
// into the client. It returns nil for a version of go-redis that keeps them in another way.
func hooksOf(client redis.UniversalClient) *hookList {
	mixin := reflect.ValueOf(client).Elem().FieldByName("hooksMixin")
	if mixin.Kind() != reflect.Struct {
		return nil
	}
	state := mixin.FieldByName("state")
	if state.Kind() != reflect.Pointer || state.IsNil() || !isHookList(state.Type().Elem()) {
		return nil
	}
	return (*hookList)(state.UnsafePointer())
}

// isHookList reports whether t is an atomic.Pointer to a struct that begins with the hooks.
func isHookList(t reflect.Type) bool {
	if t.PkgPath() != "sync/atomic" || t.Kind() != reflect.Struct {
		return false
	}
	marker := t.Field(0).Type // an atomic.Pointer[T] begins with a [0]*T
	if marker.Kind() != reflect.Array || marker.Elem().Kind() != reflect.Pointer {
		return false
	}
	state := marker.Elem().Elem()
	return state.Kind() == reflect.Struct && state.NumField() > 0 && state.Field(0).Type == reflect.TypeFor[[]redis.Hook]()
}
