// Package demo shows a quorum lock on five embedded nodes that fail, and checks each claim that it
// prints.
package demo

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/cmd/distlock/internal/exit"
)

// A Dialer returns a Locker with new connections to the servers at addrs. Closing conn closes both,
// and is needed also after an error.
type Dialer func(addrs []string, cfg distlock.Config) (l *distlock.Locker, conn io.Closer, err error)

// Run runs the demo, with a pause for the reader between its steps. Its error has an exit code, and
// lists the claims that were false.
func Run(ctx context.Context, out io.Writer, dial Dialer, pause time.Duration) error {
	return runSteps(ctx, out, dial, allSteps, pause)
}

// A step is one part of the demo. run returns an error if the demo cannot continue.
type step struct {
	title string
	run   func(context.Context, *state) error
}

// allSteps are the steps in order. Each starts with the nodes as the previous one left them.
var allSteps = []step{
	{"A lock on a majority of five nodes", showQuorum},
	{"Two workers, one key", showContention},
	{"Two nodes die while a lock is held", showMinorityLoss},
	{"A third node dies: no majority is left", showMajorityLoss},
	{"The nodes restart with their data", showRestart},
	{"A holder is paused for longer than its lease", showStaleWrite},
}

func runSteps(ctx context.Context, out io.Writer, dial Dialer, steps []step, pause time.Duration) error {
	// The timeout ends a demo that hangs.
	ctx, cancel := context.WithTimeoutCause(ctx, time.Minute, errors.New("the demo has not ended within a minute"))
	defer cancel()
	d, err := newState(out, dial)
	if err != nil {
		return exit.Errorf(exit.False, "demo: %v", err)
	}
	defer d.close()
	for i, s := range steps {
		if i > 0 {
			time.Sleep(pause)
		}
		d.heading(i+1, s.title)
		if err := s.run(ctx, d); err != nil {
			d.claim(false, "%s: %v", s.title, err)
			break
		}
	}
	return d.verdict()
}
