// Package otellock records OpenTelemetry spans and metrics for distlock:
//
//	hooks, err := otellock.New()
//	// …
//	locker, err := single.New(client, distlock.Config{Trace: hooks})
//
// # Spans
//
// Both spans are children of the caller's span, the one in the context given to Acquire or Do. Their kind
// is internal: the requests to Redis are recorded by the instrumentation of go-redis.
//
//	acquire lock   from the call until the lock is acquired or the call gives up
//	hold lock      from then until the lease is released, detached, lost or expired
//
// They have the attributes distlock.lock.key and, once the lock is acquired, distlock.lock.fencing_token. If
// another span releases the lock, the span "hold lock" has a link to it.
//
// Both spans of a shared lease have distlock.lock.shared, and those of a permit have distlock.lock.permit,
// except for permit 0, which is the plain lock. A detached lease counts as released, and a resumed one as acquired.
//
// # Metrics
//
//	distlock.lock.wait_time   histogram, s             duration of the calls that acquire a lock, failed or not
//	distlock.lock.hold_time   histogram, s             duration of the leases
//	distlock.lock.count       up-down counter, {lock}  locks currently held
//	distlock.lock.losses      counter, {loss}          leases that ended without a release, or whose release found no key
//	distlock.lock.errors      counter, {error}         attempts and extensions that Redis did not answer, or rejected
//	distlock.lock.warnings    counter, {warning}       calls of Trace.Warning because a failover guard does not protect the locks
//	distlock.lock.votes       counter, {vote}          what each node has answered to attempts and extensions
//
// The counters other than distlock.lock.votes exist at 0 before their first event, so that an alert on their increase
// sees that event.
//
// Metrics have no attribute for the key, because there may be any number of keys. [WithKeyName] adds it.
//
// # Errors
//
// The attribute distlock.lock.outcome of "acquire lock" and of distlock.lock.wait_time is one of these:
//
//	acquired
//	refused     another owner has the lock
//	completed   the key is kept by a run that succeeded, see Handle.Complete
//	error
//
// A held lock is a normal result, and only the caller knows whether it is a failure. So only the outcome "error" sets the
// span's status to Error; error.type is then unavailable, rejected, closed, timeout, canceled or, for Resume, lost.
// For a lost lease, the status of "hold lock" is Error, and error.type is lost.
//
// Once and Lead wait through an outage, and a renewed lease may outlast it, so alert on distlock.lock.errors. It has
// error.type, and distlock.lock.operation, which is acquire or extend. The renewals that [distlock.WithRenewEvery] adds
// are not counted: see [distlock.Event].Early.
//
// # Nodes of a quorum
//
// One failing node fails no call, so only distlock.lock.votes shows it. The counter has these attributes:
//
//	distlock.lock.node        the node's address, as in [distlock.Vote].Node; "_OTHER" for all but the first 32 nodes
//	distlock.lock.operation   acquire or extend
//	distlock.lock.vote        granted, refused, abstained, or unreachable, which includes error replies
//
// A node that refuses extensions lacks the holder's key. A request that ends with its call or its lease is not counted.
//
// # Long and binary strings
//
// OTLP accepts only valid UTF-8, so other bytes in keys, in the names from [WithKeyName] and in
// error texts are escaped, like \xff. Before that, keys and names are truncated to 512 bytes and error
// texts to 4096, and "…" replaces the middle.
package otellock
