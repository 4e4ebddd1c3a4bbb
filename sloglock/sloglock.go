// Package sloglock logs the lost leases and outages of a [distlock.Locker] with package log/slog:
//
//	locker, err := single.New(client, distlock.Config{Trace: sloglock.New(slog.Default())})
//
// It is silent while all is well, even if locks are held by others. An outage produces only a few
// records, however many calls fail. A Locker without a Trace writes some of these records by
// itself: see [distlock.Config].Trace.
//
//	ERROR  distlock: lease lost                 key, fencing_token, error
//	ERROR  distlock: more leases lost           count, keys, error
//	ERROR  distlock: a key is no lock           key, error
//	WARN   distlock: locks are failing          cause, key, error
//	WARN   distlock: locks are still failing    cause, key, error, duration, failures
//	INFO   distlock: locks work again           duration, failures
//	WARN   distlock: a node is failing          server, error, duration
//	INFO   distlock: a node works again         server, duration
//	WARN   distlock: locks are at risk          server, error
//	WARN   distlock: Redis evicts keys          server, error
//	WARN   distlock: Redis has lost a lock      server, error
//	WARN   distlock: no recovery                server, error
//
// The attribute key includes Config.KeyPrefix, so you can paste it into "distlock status --key".
// The attribute error names each server that has failed, with advice.
//
// go-redis also logs each failed connection. Its redis.SetLogger redirects those lines, and its
// logging.Disable turns them off.
//
// # Lost leases
//
// "lease lost" means that the work may have overlapped with another run. A lease that the program
// lets expire counts as lost too, unless it calls Detach.
//
// The first five losses in a row get a record each. Further ones are summed up every 15 seconds as
// "more leases lost", with ten of their keys, until 30 seconds pass without a loss.
//
// # Outages
//
// An outage begins when an attempt, a renewal or a release fails with [distlock.ErrUnavailable] or
// [distlock.ErrRejected]. It is logged at once, again for each new cause, and every 30 seconds
// while requests fail. The attribute cause is one of these:
//
//   - "no answer": the server is down, hangs or cannot be reached.
//   - "error reply": the server answers with a transient error.
//   - "rejected": the server answers with a permanent error.
//   - "replicas missing": fewer than Config.MinReplicas replicas have confirmed the write.
//   - "restart" or "failover": lock recovery delays new locks, or the master may have been
//     replaced.
//   - "guard": Config.FailoverGuard or Config.RestartGuard delays new locks.
//   - "too slow": no server has failed, but the request has queued for too long, or the answer came
//     too late.
//
// "locks work again" is logged once a request has succeeded and none has failed for a few seconds.
// The attribute duration is the time from the first failure to the latest one.
//
// The renewals that [distlock.WithRenewEvery] adds begin no outage, so that option does not turn
// each short interruption into a warning: see [distlock.Event].Early.
//
// # Nodes of a quorum
//
// "a node is failing" means that the quorum still works, but one node has failed its attempts and
// renewals for three seconds. It is repeated every five minutes. The first request that the node
// serves again logs "a node works again". The warnings about a node that flaps get rarer, down to
// one in five minutes.
//
// A process that only renews a lease, such as a leader, first sees the failure at its next renewal.
// It logs the failure three seconds later, or after the client's ReadTimeout if the node hangs.
// With the default TTL, that takes up to 14 seconds.
//
// # Risks
//
//   - "locks are at risk": locks work, but the master has too many replicas for
//     [distlock.Config].FailoverGuard. Each Locker logs that at once, and then every five minutes.
//   - "Redis has lost a lock": a waiting call has seen the holder, and now waits for the end of
//     that lease, as [distlock.Locker.Lead] describes. That is logged at most every five minutes.
//   - "no recovery": the server does not support lock recovery, or a missing permission turns off
//     the part that the error names. Each Locker logs that once. Config.NoRecovery silences it.
//   - "Redis evicts keys": the server may evict a lock too. Each Locker logs that once. The library
//     looks for evictions whenever a lease has lost its key, and otherwise once a minute as a part
//     of an attempt. With FailoverGuard, RestartGuard or NoRecovery, it looks only after a lost
//     key.
//   - "a key is no lock": the key has data that never expires, so no call will ever get the lock.
//     Choose another key or a KeyPrefix. That is logged every five minutes.
//
// # What the logs do not show
//
// The hooks send no requests, and see only those of their own process. That has these consequences:
//
//   - A process that makes no calls notices neither an outage nor its end.
//   - "locks work again" does not mean that every process can get a lock. In the logs of a Locker
//     without a Trace, it can come five minutes late.
//   - A process that only waits for a held lock does not notice missing replicas.
//   - A leader only renews its lock, so it does not notice that FailoverGuard or RestartGuard
//     delays new locks.
//   - If one master of a Cluster is down and its keys are rarely used, the log shows several short
//     outages instead of one long one.
//
// Also log the error that Once returns. The hooks miss its failure if the Redis user may not read
// {key}:success.
package sloglock

import (
	"log/slog"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/logs"
)

// New returns hooks for [distlock.Config].Trace that write to log, or to [slog.Default] if log is
// nil. Lockers may share the hooks if they use the same servers. To record metrics too, pass the
// hooks to otellock.WithTrace.
//
// The hooks need not be closed. Timers write the records "more leases lost" and "locks work again",
// so a process that exits just then omits them.
func New(log *slog.Logger) *distlock.Trace { return logs.All(log) }
