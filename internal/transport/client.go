package transport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"reflect"
	"time"
	"weak"

	"github.com/redis/go-redis/v9"
)

// This file has what other packages see of a program's go-redis client. No type here may lead to one of go-redis's
// clients, options or subscriptions, not even through an unexported field or method. The compiler generates
// thousands of methods again in each package that uses such a type, which takes seconds. Commands and errors are free.

// A Kind is a kind of go-redis client.
type Kind uint8

// The kinds.
const (
	Unknown  Kind = iota // a type of the program in which no go-redis client was found
	Plain                // one address
	Sentinel             // the master that Sentinels name
	Cluster
	Ring
	MultiDB
)

// A Client is a program's client and what is known about it. The library changes none of its options.
type Client struct {
	Commander // the program's wrapper, if it has one, so that this sees the commands
	Topology
	Kind     Kind
	Settings Settings
	Identity Identity

	Type, InnerType string // for messages: the Go types of the program's value, and of the go-redis client in it

	hooks hookWatch
}

// An Identity is equal for all Clients that have the same go-redis client inside, and nil for the Kinds MultiDB and
// Unknown. It is a weak pointer, so a table of identities keeps neither a client alive nor whatever its hooks lead to.
type Identity any

func identityOf(client redis.UniversalClient) Identity {
	switch client := client.(type) {
	case *redis.Client:
		return weak.Make(client)
	case *redis.ClusterClient:
		return weak.Make(client)
	case *redis.Ring:
		return weak.Make(client)
	}
	return nil
}

// A Commander sends commands through a go-redis client and its hooks.
type Commander interface {
	Process(context.Context, redis.Cmder) error
	Pipeline() Pipeline
}

// A Pipeline is the part of redis.Pipeliner that the library uses.
type Pipeline interface {
	Process(context.Context, redis.Cmder) error
	Exec(context.Context) ([]redis.Cmder, error)
}

// A PubSub is the part of redis.PubSub that the library uses.
type PubSub interface {
	Subscribe(ctx context.Context, channels ...string) error
	PSubscribe(ctx context.Context, patterns ...string) error
	Ping(ctx context.Context, payload ...string) error
	ReceiveTimeout(context.Context, time.Duration) (any, error)
	Close() error
}

// Of examines client, and sends nothing. It returns nil if client is nil or a nil pointer.
func Of(client redis.UniversalClient) *Client {
	const maxWrappers = 32 // ends a cycle
	v := reflect.ValueOf(client)
	if client == nil || v.Kind() == reflect.Pointer && v.IsNil() {
		return nil
	}
	inner := unwrap(v, maxWrappers)
	if inner != nil && isExperimental(v.Type(), autoPipeliner) {
		client = inner // it has the same hooks, and does not mix the contexts of callers
	}
	c := &Client{Commander: commander{client}, Type: fmt.Sprintf("%T", client), InnerType: fmt.Sprintf("%T", inner)}
	c.Kind, c.Settings = settingsOf(inner)
	c.Identity = identityOf(inner)
	c.Topology = &topology{inner: inner, usesSentinels: c.Settings.UsesSentinels}
	return c
}

// OfAll calls Of for each client.
func OfAll(clients ...redis.UniversalClient) []*Client {
	all := make([]*Client, len(clients))
	for i, client := range clients {
		all[i] = Of(client)
	}
	return all
}

// IsSharded reports whether the client is known to spread keys over servers.
func (c *Client) IsSharded() bool { return c.Kind == Cluster || c.Kind == Ring }

// PubSub returns a subscription without channels, on the server of name, which is a key or a channel. On a Cluster, it
// may wait for the map of slots.
func (c *Client) PubSub(ctx context.Context, name string) (PubSub, error) {
	c.loadSlots(ctx, name)
	server, err := c.ServerOf(name)
	if server == nil {
		return nil, cmp.Or(err, errors.New("no server is known to subscribe to"))
	}
	return server.pubSub(ctx), nil
}

// NoTimeout is the ReadTimeout of a client that waits for an answer without limit.
const NoTimeout time.Duration = math.MaxInt64

// ReadTimeout returns how long the client waits for an answer of server, which is nil if it is not known.
func (c *Client) ReadTimeout(server Server) time.Duration {
	timeout := c.Settings.ReadTimeout
	if server != nil {
		timeout = server.readTimeout()
	}
	if timeout <= 0 {
		return NoTimeout
	}
	return timeout
}

type commander struct{ client redis.UniversalClient }

// Process implements [Commander].
func (c commander) Process(ctx context.Context, cmd redis.Cmder) error {
	return c.client.Process(ctx, cmd)
}

// Pipeline implements [Commander].
func (c commander) Pipeline() Pipeline { return c.client.Pipeline() }
