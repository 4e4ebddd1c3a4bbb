package sim

import (
	"flag"
	"os"
	"testing"
)

// Main calls f with the testing.T that [Run] needs, for programs that are not tests. It exits the
// process with the code that f returns. Virtual time is available only inside a test, so Main runs
// f as one, and does not return.
func Main(f func(t *testing.T) (exit int)) {
	testing.Init()
	if !flag.Parsed() {
		_ = flag.CommandLine.Parse(nil) // package testing needs parsed flags
	}
	testing.Main(
		func(string, string) (bool, error) { return true, nil },
		[]testing.InternalTest{{Name: "simulation", F: func(t *testing.T) { os.Exit(f(t)) }}},
		nil, nil,
	)
}
