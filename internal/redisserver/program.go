package redisserver

import (
	"os"
	"os/exec"
)

// Program is the name of the server's executable on the PATH.
const Program = "redis-server"

// Required reports whether the environment has DISTLOCK_REDIS=require: no test may be skipped.
func Required() bool { return os.Getenv("DISTLOCK_REDIS") == "require" }

// A Test is the part of testing.TB that Require uses.
type Test interface {
	Helper()
	Fatal(args ...any)
	Skip(args ...any)
}

// Require skips the test if redis-server is not installed, or fails it if servers are [Required].
func Require(t Test) {
	t.Helper()
	if _, err := exec.LookPath(Program); err == nil {
		return
	}
	if Required() {
		t.Fatal("redis-server is not installed, and DISTLOCK_REDIS=require")
	}
	t.Skip("needs real Redis servers: install redis-server (apt-get install redis-server), then go test ./...")
}
