package docs_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
)

// ending stands for package log, whose Fatal would end the test.
type ending struct{}

func (ending) Fatal(...any) {}

func tutorialLeader(ctx context.Context, locker *distlock.Locker) (err error) {
	var log ending
	err = locker.Lead(ctx, "leader", func(ctx context.Context) error {
		fmt.Println("leading")
		<-ctx.Done() // the work of the leader, which should stop when ctx ends
		return ctx.Err()
	})
	log.Fatal("no longer a candidate: ", err)
	return err
}

func TestTheTutorialsLeaderLeadsUntilItsContextEnds(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	acquired := &distlock.Trace{Acquired: func(distlock.Event) { cancel() }}
	require.ErrorIs(t, tutorialLeader(ctx, newLocker(t, distlock.Config{Trace: acquired})), context.Canceled)
}
