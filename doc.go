// Package distlock provides distributed locks on Redis, for work that must not run in two processes
// at the same time.
//
// Create one [Locker] for the process: with package single for one Redis (also behind Sentinel, or a
// Cluster), or with package redlock for a majority of independent masters.
//
//	locker, err := single.New(client, distlock.Config{}) // client is your go-redis v9 client
//	if err != nil {
//		return err
//	}
//	defer locker.Close() // before the process exits
//	return locker.Do(ctx, "export", func(ctx context.Context) error {
//		return export(ctx) // ctx ends if the lock is lost
//	})
//
// The guide has a handler, a scheduled job, a leader and their shutdown on one page:
// https://github.com/lilith/distlock/blob/main/docs/guide.md.
//
// Most programs need only [Locker], [Config], [Handle], the options and the errors.
//
// # Which method
//
//   - [Locker.Do] runs a function in one process at a time. Start with it.
//   - [Locker.TryDo] skips the function if another process is running it.
//   - [Locker.Once] runs a scheduled job in one process, and not again within a period. With Do, a
//     machine that starts a little later would repeat the job.
//   - [Locker.Lead] runs a function in one process while the others stand by: leader election.
//   - [Locker.Acquire] returns a [Handle], for a lock that one function cannot enclose. Pass
//     [WithAutoExtend], give the work [Handle.Context], and call [Handle.Release].
//
// A lock is a lease, which expires after a TTL of 30 s unless it is renewed. Do, TryDo, Once and
// Lead renew it, cancel the function's context if it is lost, and release it.
//
// If another process holds the lock, Do and Acquire fail with [ErrHeld] after about half a second;
// [WithWait] sets that time. Once and Lead wait until their context ends. Compare errors with
// [errors.Is].
//
// [WithPermits] makes a key a semaphore, and [WithShared] a read-write lock. [Locker.DoAll] locks
// several keys. [Locker.Inspect] tells who holds a key. Package memory has a Locker for unit tests.
//
// # Logs and metrics
//
// The library logs with [log/slog.Default] what no call returns, such as an outage during Lead. Set
// [Config].Trace to [github.com/lilith/distlock/sloglock.New](logger) to log each lost lease and outage.
// Module extra/otellock records OpenTelemetry metrics and spans. The manual has Prometheus alert
// rules, troubleshooting and a table of terms: https://github.com/lilith/distlock/tree/main/docs.
//
// # Guarantees
//
// At most one lease of a key is valid at a time. With permits that holds for each permit, and shared
// leases overlap only each other. The conditions are:
//
//   - Redis loses no lock's key. Persistence covers restarts, and so does [Config].RestartGuard on
//     masters without replicas. With replicas, [Config].FailoverGuard covers both restarts and
//     failovers. Eviction must be off. [Locker.Check] reports which settings are missing.
//   - Clocks do not jump, and drift by less than [Config].DriftFactor.
//   - The clocks of a master and its replicas agree, and so do those of a Cluster.
//
// Without those settings, a holder still keeps its lock if it reaches the new master within two
// seconds of a restart, or four seconds of a failover. New locks pause for that time: see
// [Config].NoRecovery. A holder that is cut off for longer can work beside the next owner.
//
// Work must stop when its context ends; it has 5 s for that, or [Config].Grace. No lease can stop a process
// that is paused until after its lease and then writes. A database that checks [Handle.FencingToken]
// rejects that write. If a key is deleted, [Config].RenewEvery shortens the time with two owners.
//
// Locks are not reentrant, except in Do with [WithReentry]. Waiters are served in FIFO order within
// a Locker, except in overload, with [Config].NoPipelining, and behind a hook that names keys by the
// context. Between processes the order is approximate.
package distlock
