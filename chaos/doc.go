// Package chaos tests your program's use of distributed locks under faults. It starts Redis nodes
// in the test process, crashes and freezes them, drops and delays their traffic, and checks that
// your work never overlapped. It can also test the locks themselves.
//
// # Test your program
//
// Start nodes with [Embedded], and faults with [StartNemesis]. Give each worker the clients of
// [Cluster.Dial] and the hooks of [Recorder.Trace]. Mark its work with [Recorder.Section], and end
// with [Verify]:
//
//	cluster, recorder := chaos.Embedded(t, 3), chaos.NewRecorder()
//	chaos.StartNemesis(t, cluster, recorder, chaos.NemesisOptions{})
//
//	// Each of several workers, in a loop of ten seconds:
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
// The usual mistake is to give the work the outer context, which is not cancelled when the lease is
// lost. The test then fails, and prints the overlap, the fault, and a DISTLOCK_SEED that repeats
// the faults.
//
// To test that your database checks the fencing token, pass each write through [Recorder.Write].
// docs/testing.md has whole tests. go-redis logs each failed connection, so call its
// logging.Disable to keep the output readable.
//
// # Adapt the test
//
//   - Keep several workers, a TTL of about a second, and work that lasts two TTLs. Otherwise the
//     faults are unlikely to expose a bug. With the default TTL, a test of ten seconds fails,
//     because it ends before the first outage does.
//   - Give each worker its own Locker and its own name.
//   - Leave out your program's Config.Grace, which may be at most half of the TTL.
//   - For one node, use single.New(cluster.Dial()[0], cfg).
//   - To start local redis-server processes, replace Embedded with [Processes]. Let the test run
//     two seconds longer, because new locks are delayed after a server starts. Such a node also
//     delays new locks after it has been read-only.
//   - For Once, use a period of three seconds, and sleep briefly in the loop. Also test a job that
//     takes half a TTL. Such a job sometimes finishes during an outage, so its success is not
//     recorded and it runs again. That shows you whether a repeat does harm.
//
// # Inject a specific fault
//
// [Inject] injects one [Fault] when you choose, such as chaos.Freeze{Node: 1}, and returns a
// function that heals it. A [Nemesis] injects a list of faults, which you write by hand or draw
// with [Plan]. Nodes are numbered from 0.
//
//   - Processes: [Crash], [Freeze], [Forget], [Remember] and [GoBack], [Failover], [StayDown],
//     [PowerCut]
//   - Networks: [Slow], [Cut], [Partitioned], [LoseReplies], [CutReplies], [Deaden]
//   - Error replies: [Suffer], [FlushScripts]
//   - Clocks: [JumpClock], [JumpClocks], [SkewClock]
//   - Keys: [DeleteLock], [Evict], [FlushAll], [Usurp]
//   - Clients: [Pause], [Kill]
//
// After a fault that loses data or sets a clock forward, even a correct program can fail Verify. If
// your work has stopped when its context was cancelled, the message then blames the fault.
//
// Each call of Cluster.Dial stands for one process, and these clients are numbered from 0 too.
// chaos.Pause{Client: 0} and chaos.Kill{Client: 0} partition the first one from all nodes. Its
// goroutines go on, because a test cannot stop them. To get these faults at random, set
// [NemesisOptions].Kinds to the result of chaos.KindsOf("client-pause", "holder-crash").
//
// [Check] judges a [history.History] with limits of your choice, and returns a [history.Verdict].
//
// # Test a deployment
//
// [Run] brings its own clients, as the command "distlock chaos" does. It plays the [Scenarios],
// injects random faults, and returns a [report.Report]. A run says nothing about the faults that it
// did not reach: see [report.Report.Conclusion].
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
