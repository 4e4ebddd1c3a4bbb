//go:build !linux

package server

import (
	"os"
	"time"
)

// Executable returns the path of this program.
func Executable() (string, error) { return os.Executable() }

// A timer lets one goroutine sleep.
type timer struct{}

func newTimer() (*timer, error) { return &timer{}, nil }

func (*timer) sleepUntil(at time.Time) error {
	time.Sleep(time.Until(at))
	return nil
}

func (*timer) close() {}
