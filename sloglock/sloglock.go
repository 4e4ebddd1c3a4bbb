// Package sloglock logs lost leases and outages of a [distlock.Locker] with package log/slog:
//
//	locker, err := single.New(client, distlock.Config{Trace: sloglock.New(slog.Default())})
//
// It is silent while all is well, even if locks are held by others. The number of its records does not depend on
// how many calls fail. A Locker without a Trace writes a part of these records by itself: see
// [distlock.Config].Trace.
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
// Keys include Config.KeyPrefix, as the command "distlock status --key" takes them. The attribute error names
// each server that has failed, with advice.
//
// # Lost leases
//
// The first five losses in a row get a record each. Further ones are summed up every 15 seconds, with ten of their
// keys, until 30 seconds pass without a loss. A lease that the program lets expire counts as lost.
//
// # Outages
//
// An outage begins with an attempt, a renewal or a release that fails with [distlock.ErrUnavailable] or
// [distlock.ErrRejected]. It is logged at once, again for each new cause, and every 30 seconds while requests
// fail. The cause is "no answer", "error reply", "rejected", "replicas missing", "guard", "restart",
// "failover" or "too slow".
//
// The renewals that [distlock.WithRenewEvery] adds begin no outage, so that option does not turn each short
// interruption into a warning: see [distlock.Event].Early.
//
// The end is logged once a request has succeeded and none has failed for a few seconds. The package sends no
// requests, so a process that makes no calls notices neither an outage nor its end. The attribute duration
// is the time from the first failure to the latest one.
//
// # Nodes of a quorum
//
// A node that fails while the others work is logged once its attempts and renewals have failed for three seconds, and
// then every five minutes. A process that only renews a lease sees the failure at its next renewal, and logs it three
// seconds later, or after the client's ReadTimeout if the node hangs. The first request that shows the node at work logs
// its return. The warnings about a node that flaps get rarer, down to one in five minutes.
//
// # Risks
//
// Locks are at risk if they work, but a failover guard no longer protects them: see [distlock.Trace].Warning. Each
// Locker logs that at once, and then every five minutes. The same interval applies if Redis has lost a lock whose holder a
// waiting call has seen. That call then waits for the end of the lease.
//
// If a server does not tell scripts since when it runs, there is no recovery from its restarts and failovers: see
// [distlock.Config].NoRecovery. A missing permission can turn off a part of the recovery, which the error names. Each Locker
// logs that once, and also that a server evicts keys.
//
// A key that has data without an expiry is no lock, and no call will ever get it. That is logged every five minutes.
package sloglock

import (
	"log/slog"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/logs"
)

// New returns hooks for [distlock.Config] that write to log, or to [slog.Default] if log is nil. Lockers may share
// the hooks if they use the same servers. To record metrics too, pass the hooks to otellock.WithTrace.
//
// The hooks need not be closed. Timers write the sums of losses and the end of an outage, so a process that exits
// just then omits these records.
func New(log *slog.Logger) *distlock.Trace { return logs.All(log) }
