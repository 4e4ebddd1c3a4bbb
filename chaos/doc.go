// Package chaos tests programs that use distributed locks, and the locks themselves, under faults. It
// crashes, freezes and restarts Redis nodes, drops and delays network traffic, and moves clocks.
//
// # A test of your program
//
// Start nodes with [Embedded] or [Processes], and faults with [StartNemesis]. Give each worker the
// clients of [Cluster.Dial] and the hooks of [Recorder.Trace], mark its work with [Recorder.Section],
// and end with [Verify]:
//
//	cluster, recorder := chaos.Embedded(t, 3), chaos.NewRecorder()
//	chaos.StartNemesis(t, cluster, recorder, chaos.NemesisOptions{})
//
//	// Each of several workers:
//	cfg := distlock.Config{TTL: time.Second, Trace: recorder.Trace(name)}
//	locker, err := redlock.New(cluster.Dial(), cfg)
//	...
//	err = locker.Do(ctx, "export", func(ctx context.Context) error {
//		defer recorder.Section(name, "export")()
//		return export(ctx)
//	})
//
//	// When all have stopped:
//	chaos.Verify(t, recorder)
//	chaos.VerifyReleased(t, recorder)
//
// To test your database's check of the fencing token, pass each write through [Recorder.Write].
// docs/testing.md has the whole tests. go-redis logs each failed connection; logging.Disable of go-redis
// keeps the output readable.
//
// # Faults of your choice
//
// A [Fault] is a value. [Inject] injects one, and a [Nemesis] a list of them, written by hand or drawn
// by [Plan]. Nodes are numbered from 0.
//
//   - Processes: [Crash], [Freeze], [Forget], [Remember] and [GoBack], [Failover], [StayDown], [PowerCut]
//   - Networks: [Slow], [Cut], [Partitioned], [LoseReplies], [CutReplies], [Deaden]
//   - Error replies: [Suffer], [FlushScripts]
//   - Clocks: [JumpClock], [JumpClocks], [SkewClock]
//   - Keys: [DeleteLock], [Evict], [FlushAll], [Usurp]
//   - Clients, such as those of [Cluster.Dial]: [Pause], [Kill]
//
// [Check] judges a [history.History] with limits of your choice, and returns a [history.Verdict].
//
// # A test of a deployment
//
// [Run] brings clients of its own, as the command "distlock chaos" does. It plays the [Scenarios], injects
// random faults, and returns a [report.Report]. A run proves nothing about what it did not reach: see
// [report.Report.Conclusion].
//
// Packages [history] and [report] define the records and the report.
package chaos

// The first word of a file's name is its topic:
//
//	cluster, world   nodes, and what faults can do to them
//	fault            the faults
//	plan, nemesis    when faults occur
//	recorder         recording
//	check, verify    the verdicts on the library and on a user's program
//	run              Run; its clients are in internal/chaos/client, and their program in internal/chaos/workload
