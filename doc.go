// Package distlock provides distributed locks on Redis, for work that must not run in two processes
// at the same time.
//
// Create one [Locker] for the process. Use package single for one Redis, also behind Sentinel or as
// a Cluster. Use package redlock for a quorum of independent masters.
//
//	locker, err := single.New(client, distlock.Config{}) // client is your go-redis v9 client
//	if err != nil {
//		return err
//	}
//	defer locker.Close() // before the process exits
//	return locker.Do(ctx, "export", func(ctx context.Context) error {
//		return export(ctx) // ctx is cancelled if the lock is lost
//	})
//
// Most programs need only [Locker], [Config], [Handle], the options and the errors. The guide shows
// a handler, a scheduled job, a leader and their shutdown:
// https://github.com/lilith/distlock/blob/main/docs/guide.md. Other paths in this reference, such
// as docs/fencing.md, are in the same repository.
//
// # Which method
//
//   - [Locker.Do] runs a function in one process at a time. Start with it.
//   - [Locker.TryDo] skips the function if another process is running it.
//   - [Locker.Once] runs a scheduled job in one process, and not again within a period. With Do, a
//     machine that starts a little later would repeat the job.
//   - [Locker.Lead] runs a function in one process while the others stand by: leader election.
//   - [Locker.Acquire] returns a [Handle], for work that does not fit into one function. Pass
//     [WithAutoExtend], give the work [Handle.Context], and call [Handle.Release].
//
// Redis grants a lock as a lease, which expires after a TTL of 30 s unless it is renewed. Do,
// TryDo, Once and Lead renew the lease, cancel the function's context if the lease is lost, and
// release it at the end.
//
// If another process holds the lock, Do and Acquire fail with [ErrHeld] after about half a second.
// Pass [WithWait] to wait longer. Once and Lead wait until their context is cancelled. Compare
// errors with [errors.Is].
//
// [WithPermits] makes a key a semaphore, and [WithShared] makes it a read-write lock.
// [Locker.DoAll] locks several keys. [Locker.Inspect] tells who holds a key. Package memory has a
// Locker for unit tests.
//
// # Terms
//
//   - The holder is the caller that has the lease. [Config].Owner is the holder's name.
//   - A lease is lost if it ends before its holder has released it. Another holder may then have
//     started.
//   - The token is the value of the key in Redis, and identifies one lease. The fencing token is a
//     different thing: a number that rises with each holder.
//   - The grace period is the time that work has to stop before the next holder can start.
//   - A node is what one client connects to: a master with its replicas, or a whole Cluster. A
//     quorum is several independent nodes, of which a majority decides. With package single, "a
//     majority of the nodes" means your one Redis.
//   - A completion record is the key that Once leaves in Redis after a job has succeeded.
//
// # Guarantees
//
// At most one lease of a key is valid at a time. In a semaphore that is true of each permit, and
// readers overlap only each other. The conditions are:
//
//   - Redis does not lose the lock's key. Eviction must be off. Persistence covers restarts, and so
//     does [Config].RestartGuard on a master without replicas. With replicas,
//     [Config].FailoverGuard covers both restarts and failovers. [Locker.Check] reports which
//     settings are missing.
//   - Clocks do not jump, and drift by less than [Config].DriftFactor.
//   - The clocks of a master and its replicas agree, and so do the clocks of a Cluster.
//
// Without those settings, lock recovery protects a lock that Redis has lost. New locks are delayed
// for about two seconds after a restart, and for four seconds after a failover. The holder
// re-creates its key in that time, and its work goes on. A holder that cannot reach the new master
// in time can overlap with the next holder. docs/guarantees.md lists such cases.
//
// Your work must stop when its context is cancelled. By default it has 5 s for that: see
// [Config].Grace. No lock can stop a process that is paused beyond its lease and then writes. To
// reject that write, have your database check [Handle.FencingToken].
//
// # Waiting
//
// Waiters of one Locker are served first come, first served. The exceptions are overload,
// [Config].NoPipelining, and a go-redis hook that renames keys by the context. Between processes
// the order is only approximate, and a process with a higher latency to Redis waits longer.
//
// Locks are not reentrant, except in Do and TryDo with [WithReentry].
//
// # Overload
//
// Give each call a context with a deadline. When more calls arrive than can be served, the library
// serves the oldest ones first. A deadline lets it skip a call that has too little time left to
// succeed. What the remaining calls get depends on the bottleneck:
//
//   - If they all want one key, they get ErrHeld at the end of their wait.
//   - If Redis cannot keep up, they get [ErrUnavailable], usually with "overloaded" in its text.
//   - If your process is short of CPU, few calls succeed. The others get ErrUnavailable or the
//     error of their context. Such a process must limit its own work, with a pool of workers or by
//     refusing requests.
//
// If Redis answers but cannot keep up, requests queue inside your process, with renewals at the
// front. An attempt to lock stays in that queue until its context is cancelled or half of the TTL
// has passed, even if its WithWait is shorter. Once 65,536 requests are queued for one server,
// further attempts fail at once.
//
// The time in the queue counts against the lease. If nothing renews your lock, [Handle.ValidUntil]
// tells how much is left.
//
// # Logs and metrics
//
// By default, the library uses [log/slog.Default] to log the problems that no call returns, such as
// an outage during Lead. To log each lost lease and each outage, set [Config].Trace to
// [github.com/lilith/distlock/sloglock.New](logger). Module extra/otellock records OpenTelemetry
// metrics and spans, and docs/operations.md has alerts for Prometheus.
//
// # The Redis client
//
// Package [github.com/lilith/distlock/single] describes how a Locker uses your go-redis client: its
// timeouts, its connections, wrappers and hooks.
package distlock
