//go:build integration && unix

package main

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/test/tier"
)

func TestATrialWhoseWorkerDiesHasNoOutcome(t *testing.T) {
	tier.RequireRedis(t)
	killed := false
	_, err := play(t.Context(), fault{play: func(t *trial) outcome {
		killed = t.check(t.second.process.Kill())
		return longWork(t)
	}}, columns[0])
	require.True(t, killed)
	require.Error(t, err)
	require.NotErrorIs(t, err, errNoEnd)
}

func TestAnInterruptEndsATrialWithItsCause(t *testing.T) {
	tier.RequireRedis(t)
	interrupt := errors.New("interrupt")
	ctx, cancel := context.WithCancelCause(t.Context())
	defer cancel(nil)
	_, err := play(ctx, fault{deployment: replicated, play: func(t *trial) outcome {
		cancel(interrupt)
		return failover(t)
	}}, columns[0])
	require.ErrorIs(t, err, interrupt)
}
