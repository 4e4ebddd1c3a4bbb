//go:build unix && !linux && !darwin

package supervise

// isStillStopped trusts wait4 to report that a stopped process has continued.
func isStillStopped(int) bool { return true }
