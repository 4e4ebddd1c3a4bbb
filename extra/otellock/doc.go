// Package otellock records OpenTelemetry spans and metrics for distlock:
//
//	hooks, err := otellock.New()
//	// …
//	locker, err := single.New(client, distlock.Config{Trace: hooks})
//
// Without options, [New] uses OpenTelemetry's global providers. A Trace replaces the library's
// default logs, so pass the hooks of sloglock to [WithTrace] to get logs too. docs/operations.md
// shows how to export the metrics to Prometheus, and has alerts for them.
//
// # Spans
//
// There are two spans. Both are children of the span in the context that you give to Acquire or Do.
// Their kind is internal, because the instrumentation of go-redis records the requests to Redis.
//
//	acquire lock   from the call until the lock is acquired or the call gives up
//	hold lock      from then until the lease is released, detached, lost or expired
//
// They have the attribute distlock.lock.key, and distlock.lock.fencing_token once the lock is
// acquired. If another span releases the lock, the span "hold lock" has a link to it.
//
// The spans of a reader have distlock.lock.shared. The spans of a permit have distlock.lock.permit,
// except for permit 0, which is the plain lock. A detached lease counts as released, and a resumed
// one as acquired.
//
// # Metrics
//
//	distlock.lock.wait_time   histogram, s             duration of the calls that acquire a lock, failed or not
//	distlock.lock.hold_time   histogram, s             duration of the leases that have ended
//	distlock.lock.count       up-down counter, {lock}  locks that the process holds
//	distlock.lock.losses      counter, {loss}          lost leases, including those that the program lets expire
//	distlock.lock.errors      counter, {error}         attempts and renewals that Redis did not answer, or rejected
//	distlock.lock.warnings    counter, {warning}       warnings that locks are at risk, or that Redis evicts keys or has lost a lock
//	distlock.lock.votes       counter, {vote}          each node's answers to attempts and renewals
//
// All counters but distlock.lock.votes exist at 0 from the start, so that an alert on their
// increase sees the first event. A lease also counts as lost if only its release finds that the key
// is gone. The warning that a server does not support lock recovery is not counted.
//
// The metrics have no attribute for the key, because there may be any number of keys. [WithKeyName]
// adds one. With that option, distlock.lock.count tells which process leads.
//
// # Errors
//
// The span "acquire lock" and distlock.lock.wait_time have the attribute distlock.lock.outcome,
// which is one of these:
//
//	acquired
//	refused     another holder has the lock
//	completed   the key is a completion record
//	error
//
// A job that Once skips has no outcome. So "completed" counts only other calls, such as Do, that
// find a completion record.
//
// A held lock is a normal result, and only the caller knows whether it is a failure. So only the
// outcome "error" sets the span's status to Error. error.type is then unavailable, rejected,
// closed, timeout, canceled or, for Resume, lost. After a lost lease, the status of "hold lock" is
// Error, and error.type is lost.
//
// To detect an outage, alert on distlock.lock.errors and not on the outcome "error". Once and Lead
// wait through an outage without failing, and a renewed lease may outlast it. The counter has the
// attributes error.type, which is unavailable or rejected, and distlock.lock.operation, which is
// acquire or extend. The renewals that [distlock.WithRenewEvery] adds are not counted: see
// [distlock.Event].Early.
//
// # Nodes of a quorum
//
// No call fails for one failing node, so only distlock.lock.votes shows it. The counter has these
// attributes:
//
//	distlock.lock.node        the node's address, as in Vote.Node; "_OTHER" for all but the first 32 nodes
//	distlock.lock.operation   acquire or extend
//	distlock.lock.vote        granted, refused, abstained, or unreachable, which includes error replies
//
// A node that refuses renewals lacks the holder's key. A request is not counted if the end of its
// call or its lease cuts it short.
//
// # Long and binary strings
//
// OTLP accepts only valid UTF-8. So other bytes are escaped, like \xff, in keys, in the names from
// [WithKeyName] and in error texts. Before that, keys and names are truncated to 512 bytes and
// error texts to 4096, with "…" in place of the middle.
package otellock
