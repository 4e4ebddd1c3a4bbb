//go:build integration

package chaos_test

// A chaos run takes seconds of real time, so only this tier runs its examples. They stand in a file
// without a tag, because the reference would not show them otherwise.

func ExampleRun_output() {
	ExampleRun()
	// Output:
	// nothing violated: true
	// leases: true
}

func ExampleRun_scenarioOutput() {
	ExampleRun_scenario()
	// Output:
	// needs-setting
	// set appendonly to yes and appendfsync to always (with CONFIG SET first, or the next restart loses the data); or, for locks but not for Once, set RestartGuard (--restart-guard) to 30s, or to your longest TTL if that is longer
}
