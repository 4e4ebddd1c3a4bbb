// Package single provides locks on one Redis, which may also be behind Sentinel, or be a Cluster. A
// process holds a lock while this Redis stores its token, and acquiring it takes one round trip.
// Use this package if an outage of that Redis may stop the work.
//
// Use package redlock if locks have to survive the loss of a node. Both packages return the same
// [distlock.Locker], so your calls stay the same. But do not switch a running service in one step,
// because old and new processes could then both hold a lock: docs/quorum.md has the steps.
//
// # Restarts and failovers
//
// Lock recovery delays new locks for about two seconds after a restart of Redis, and for four
// seconds after a failover. Holders re-create their keys in that time. A lock can still get two
// holders, as when the holder is partitioned for longer than the delay, or stays with the old
// master of a managed service. docs/guarantees.md lists such cases.
//
// To prevent them, use persistence or Config.RestartGuard on a master without replicas. On a master
// with replicas, set Config.MinReplicas and Config.FailoverGuard. A resource that checks fencing
// tokens is safe without these settings, as long as the server's clock does not go back.
//
// # Timeouts
//
// A Locker uses your go-redis v9 client with its timeouts, credentials and hooks, and changes none
// of its options. This section and the following ones also apply to each client of package redlock.
//
// A call waits for a hung server as long as the client's ReadTimeout, which is 5 s by default. It
// never waits for more than half of the TTL. To fail sooner, set [distlock.Config].NodeTimeout. On
// a hung server:
//
//   - Do, TryDo, Acquire, TryAcquire, Resume, Release, Inspect and IsLocked fail after about one
//     ReadTimeout, retries included.
//   - A call with WithWait fails after its wait, plus at most one ReadTimeout.
//   - Extend and Complete fail after one ReadTimeout or half of the lease's remaining time,
//     whichever is shorter.
//   - If you set NodeTimeout, each request of a call fails after at most four times that value.
//
// If your context is cancelled sooner, the call returns then, even without go-redis's
// ContextTimeoutEnabled. Release and Complete take up to a second longer, and the release goes on
// in the background.
//
// These times do not include the wait behind other calls while Redis keeps answering: see
// "Overload" in package distlock. A process that is short of CPU may wait up to five seconds
// longer. If Redis refuses connections, Do and Acquire first make all of their retries, which takes
// a few seconds.
//
// If the first Sentinel that a new client contacts is hung, the client loses one ReadTimeout before
// it finds the master. So give the first call of a short-lived process a WithWait. Keep DialTimeout
// above twice the ReadTimeout, or go-redis may never replace a hung Sentinel.
//
// # Lost replies
//
// If a connection breaks before the reply arrives, the library sends the request again. That is
// safe for every request, because Redis recognizes the holder's token. A failed renewal is retried
// until the lease ends.
//
// If no reply comes in time, the call fails and your work does not start. Redis may have set the
// key anyway, so the library releases it in the background. If Redis is still unreachable at Close,
// or the outage is long, that key blocks the lock until it expires.
//
// # Connections
//
// Keep the connections of all processes below the server's maxclients. Each client opens up to
// PoolSize plus PipelinePoolSize connections. A Locker opens one more while it has waiters. For
// lock recovery, all Lockers of a client share one connection to each server that has their leases,
// and behind Sentinel another one while they are in use.
//
//   - Do not disable ReadTimeout. Nothing else frees the connections to a hung server.
//   - The library finds and replaces dead connections.
//   - Blocking commands such as BLPOP do not delay locks, except with NoPipelining, or on a Ring
//     with MaxActiveConns.
//   - go-redis tries to connect five times before it reports why it has failed. Until then, the
//     error for a dead server says only "no connection". With DialerRetries set to 1, it says
//     "connection refused" at once.
//   - After a failover by DNS, the library opens a new connection if the old one breaks, hangs or
//     returns READONLY. If the name still leads to the old master, renewals fail and the lease is
//     lost.
//   - With TLS, go-redis verifies all Sentinels and masters against one ServerName. Leave that
//     empty to verify each against its own address.
//   - The library also runs with GODEBUG=fips140=only.
//
// If your client has a circuit breaker, let it tolerate more than two failures in a row. When Redis
// only stalls or pauses writes, a Locker closes up to two connections, one in each of the client's
// two pools, and the breaker counts those as failures. With NoPipelining, a stall that outlasts the
// ReadTimeout closes all idle connections. An open breaker prevents lock recovery.
//
// When a poll for restarts fails in an outage, hooks see an empty reply, so a circuit breaker does
// not count it. Hooks do see failed dials and refused logins, and they see every error if a hook
// renames keys.
//
// # Other clients
//
// Besides the plain, Sentinel and Cluster clients of go-redis, [New] handles these:
//
//   - A struct that embeds a client, or an AutoPipeliner, works like the client inside it.
//   - With a Ring, which is go-redis's client-side sharding, waiters poll, and RestartGuard is
//     rejected. Close the Locker before the Ring, or go-redis 9.24.1 can panic.
//   - Any other UniversalClient is of an unknown type. Waiters poll, MinReplicas and List give an
//     error, and a holder notices a lost key later.
//   - A MultiDBClient is rejected, because its databases do not share locks.
//
// Pass a Ring or a Cluster client directly, or embed it in a struct. Any other wrapper hides the
// client's type, so the library cannot tell that it has several shards. A Ring that is wrapped in
// that way could grant a held lock again on another shard.
//
// A wrapper must not replace the client inside it. The Locker subscribes to notifications with the
// client that it has found at its creation. Once that client is closed, waiters silently poll.
// Create a new Locker for a new client.
//
// The library sends its commands with Process and Pipeline, and never calls methods such as Eval or
// EvalSha. So a wrapper that overrides Eval, for example to inject errors in a test, is bypassed.
// Use a go-redis hook instead, or SetDown of package memory.
//
// # Hooks
//
// This section is about go-redis hooks, which you add with AddHook. The library adds one to a
// Sentinel client, so that errors can name the master.
//
// The library sends both single commands and pipelines. So give a hook both ProcessHook and
// ProcessPipelineHook, or it misses requests. Hooks also see two commands that you have not asked
// for:
//
//   - When an answer is overdue, the library tests other connections with an EVAL that does
//     nothing. It has the keys and context values of the overdue request.
//   - Lock recovery polls for restarts and failovers with a script. On a Cluster or a Ring, the
//     poll passes only the hooks of the nodes. The client's Limiter does not see it. With a
//     StreamingCredentialsProvider, its connection speaks RESP2, also in OnConnect.
//
// The library normally combines simultaneous requests into one pipeline, which carries the context
// of only one caller. So with redisotel, only the first caller of a pipeline gets a span. If a
// tracing hook must see each caller's context, set [distlock.Config].NoPipelining.
//
// # Hooks that rename keys
//
// To put a prefix before keys, use Config.KeyPrefix. If a hook has to do that:
//
//   - Change the keys in the original command, not in a copy. Do not change them back after the
//     command has run.
//   - Do not replace or convert the command's last argument, which may be a fmt.Stringer instead of
//     a string.
//   - Do not use a Ring, where a hook that renames keys can give a lock two holders.
//
// A hook may take the prefix from the context, such as a tenant. Each call then gets the lock of
// its own tenant. Pass a context with that tenant to Extend and Release too.
//
// If the client's hooks rename keys, and also read a context value that differs between callers,
// the Locker notices that. Even a request ID counts as such a value. From then on, the Locker works
// as with NoPipelining. In the following cases it cannot notice, so set NoPipelining yourself, or a
// lock can land at another tenant:
//
//   - The hook sends a new command in place of the original, or chooses another database or client
//     by the context.
//   - The hook finds the tenant other than by ctx.Value, as by a type assertion on the context, or
//     in a value that changes later.
//   - The hook renames keys for some values only, and may first leave them alone for eight
//     different values. An example is a session that anonymous callers have too. Until it renames a
//     key, such a hook looks like one that logs a request ID.
//
// A lease that is not renewed keeps only those values of its context that the hooks have read,
// unless you set NoPipelining or a Trace that needs them. So a web framework may reuse the context
// once the call has returned.
package single

import (
	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/advice/diagnose"
	"github.com/lilith/distlock/internal/assemble"
	"github.com/lilith/distlock/internal/node"
	"github.com/lilith/distlock/internal/transport"
)

// New returns a Locker that uses client, which may be a plain client, a Sentinel failover client, a
// Cluster or a Ring. All of go-redis's settings are supported. New sends nothing and never blocks.
// Close the Locker first, and the client afterwards.
//
// New returns [distlock.ErrInvalidArgument] for a nil client, a multi-database client, or an
// invalid field of cfg.
//
// On a Ring, a key's shard is chosen from all configured shards. While that shard is down, its
// locks fail with [distlock.ErrUnavailable], even if the Ring would use another shard. Instead of
// calling Ring.SetAddrs, make a new Ring and a new Locker.
func New(client redis.UniversalClient, cfg distlock.Config) (*distlock.Locker, error) {
	clients := transport.OfAll(client)
	if err := node.Validate(clients[0], "client", cfg); err != nil {
		return nil, err
	}
	return assemble.Locker(diagnose.NewStore(clients, cfg), cfg)
}
