// Package chaos tests distributed locks under faults. It crashes, freezes and restarts Redis nodes,
// drops and delays network traffic, moves clocks, and pauses and kills clients. It records a
// [History] and checks it against the invariants of docs/testing.md.
//
// [Run] does all of this, as the command "distlock chaos" does. A test of your own starts nodes
// with [Embedded] or [Processes], gives their clients to the program under test, injects faults,
// and checks the recorded history with [Check]:
//
//	cluster.go    starts nodes, or connects to existing servers
//	fault.go      faults, and plans of faults drawn from a seed
//	history.go    the recorded operations, and the fault matrix
//	check.go      checks a history
//	resource.go   resources that a lock guards, with and without a fencing token
//	options.go    options of Run
//	report.go     the report of a run
//
// Package sim does the same in virtual time, and repeats a run exactly from its seed.
//
// go-redis logs each failed connection. Call logging.Disable of go-redis in TestMain to keep the
// output of tests readable.
//
// A run without violations proves nothing about what it did not reach. Report.Matrix counts which
// operations met which faults, and Report.Unreached says why a cell is empty.
package chaos
