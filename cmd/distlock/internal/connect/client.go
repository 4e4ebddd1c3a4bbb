package connect

import (
	"cmp"
	"context"
	"errors"
	"net/url"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock/internal/transport"
)

// A Client is what the commands need of a go-redis client. No field or method of a Conn or a Target may lead to
// go-redis's own type, or package main would take seconds longer to compile.
type Client interface {
	// Transport returns the client as package node needs it.
	Transport() *transport.Client

	// Eval runs a script on the server that has the keys.
	Eval(ctx context.Context, script string, keys ...string) *redis.Cmd

	// Info returns INFO of the master that has key.
	Info(ctx context.Context, key string, sections ...string) *redis.StringCmd

	// Send sends the commands in a pipeline, and returns the first error.
	Send(ctx context.Context, commands [][]any) error

	// DB returns the number of the client's database.
	DB() int

	Close() error
}

type goRedisClient struct{ client redis.UniversalClient }

// Transport implements [Client].
func (c goRedisClient) Transport() *transport.Client { return transport.Of(c.client) }

// Eval implements [Client].
func (c goRedisClient) Eval(ctx context.Context, script string, keys ...string) *redis.Cmd {
	return c.client.Eval(ctx, script, keys)
}

// Info implements [Client].
func (c goRedisClient) Info(ctx context.Context, key string, sections ...string) *redis.StringCmd {
	cluster, isCluster := c.client.(*redis.ClusterClient)
	if !isCluster {
		return c.client.Info(ctx, sections...)
	}
	master, err := cluster.MasterForKey(ctx, key)
	if err != nil {
		return redis.NewStringResult("", err)
	}
	return master.Info(ctx, sections...)
}

// Send implements [Client].
func (c goRedisClient) Send(ctx context.Context, commands [][]any) error {
	pipe := c.client.Pipeline()
	for _, command := range commands {
		pipe.Do(ctx, command...)
	}
	_, err := pipe.Exec(ctx)
	return err
}

// DB implements [Client].
func (c goRedisClient) DB() int {
	if client, is := c.client.(*redis.Client); is {
		return client.Options().DB
	}
	return 0 // A Cluster has no other.
}

// Close implements [Client].
func (c goRedisClient) Close() error { return c.client.Close() }

// newClient returns a client for a URL, and the address that identifies the server.
func newClient(t *Target, u *url.URL) (client redis.UniversalClient, addr string, err error) {
	// A server that refuses a connection is down. By default, go-redis dials it five times and
	// reports a timeout.
	const dials, pause = 1, time.Millisecond
	switch t.kind {
	case cluster:
		opts, err := redis.ParseClusterURL(u.String())
		if err != nil {
			return nil, "", withoutValues(u, err)
		}
		opts.DialerRetries, opts.DialerRetryTimeout = dials, pause
		t.secure(opts.TLSConfig)
		opts.Dialer = t.dialByEitherName(opts.TLSConfig, opts.DialTimeout)
		opts.NewClient = func(opts *redis.Options) *redis.Client { return newServerClient(t, opts) }
		return redis.NewClusterClient(opts), "", nil
	case sentinels:
		opts, err := redis.ParseFailoverURL(u.String())
		switch {
		case err != nil:
			return nil, "", withoutValues(u, err)
		case opts.MasterName == "":
			return nil, "", errors.New("the master's name is missing: add ?master_name=NAME")
		case opts.ReplicaOnly || opts.RouteByLatency || opts.RouteRandomly:
			return nil, "", errors.New("a lock needs the master: leave out options that read from replicas")
		}
		opts.DialerRetries, opts.DialerRetryTimeout = dials, pause
		// go-redis may keep a Sentinel that hangs unless its reads time out before the dial.
		const readsPerDial = 5
		opts.ReadTimeout = cmp.Or(opts.ReadTimeout, max(t.sentinelTimeout(), time.Second))
		opts.DialTimeout = cmp.Or(opts.DialTimeout, readsPerDial*max(opts.ReadTimeout, time.Second))
		t.secure(opts.TLSConfig)
		opts.Dialer = t.dialByEitherName(opts.TLSConfig, opts.DialTimeout)
		followOnSentinels(t.credentials, opts)
		master := followOnServer(t.credentials, redis.NewFailoverClient(opts))
		transport.Of(master).TrackMaster(opts.MasterName)
		return master, "", nil
	default:
		opts, err := redis.ParseURL(u.String())
		if err != nil {
			return nil, "", withoutValues(u, err)
		}
		opts.DialerRetries, opts.DialerRetryTimeout = dials, pause
		t.secure(opts.TLSConfig)
		if len(t.urls) > manyNodes {
			opts.PoolSize, opts.PipelinePoolSize = smallPool, smallPool
			opts.PipelineReadBufferSize, opts.PipelineWriteBufferSize = usefulBuffer, usefulBuffer
		}
		opts.Dialer = t.dialTLS(opts.TLSConfig, opts.DialTimeout)
		return newServerClient(t, opts), opts.Addr, nil
	}
}

// newServerClient returns the client of one server, which may belong to a Cluster.
func newServerClient(t *Target, opts *redis.Options) *redis.Client {
	return followOnServer(t.credentials, redis.NewClient(opts))
}

// sentinelTimeout returns how long a Sentinel may take to answer.
func (t *Target) sentinelTimeout() time.Duration { return cmp.Or(t.Config.NodeTimeout, 2*time.Second) }

// chooseSentinel lets a client of Sentinels make its first dial. That waits for all of them, and one that
// hangs would use up the time of the first request. The request reports any failure.
func chooseSentinel(client *redis.Client, timeout time.Duration) {
	opts := client.Options()
	ctx, cancel := context.WithTimeout(context.Background(), opts.ReadTimeout+timeout)
	defer cancel()
	go func() { // ends with the reads from the Sentinels
		defer cancel()
		if conn, err := opts.Dialer(ctx, "tcp", opts.Addr); err == nil {
			_ = conn.Close()
		}
	}()
	<-ctx.Done()
}
