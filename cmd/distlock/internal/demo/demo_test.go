package demo

import (
	"bytes"
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/lilith/distlock/cmd/distlock/internal/exit"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestDemoFailsIfAClaimIsFalse(t *testing.T) {
	var out bytes.Buffer
	err := runSteps(t.Context(), &out, nil, []step{{"A step", func(_ context.Context, s *state) error {
		s.claim(true, "%d nodes answered", 5)
		s.claim(false, "the lock is %s", "free")
		return nil
	}}}, 0)
	require.Equal(t, 1, exit.Code(err))
	require.ErrorContains(t, err, "the lock is free")
	require.NotContains(t, err.Error(), "nodes answered")
	require.Contains(t, out.String(), "FALSE  the lock is free")
	require.Contains(t, out.String(), "1 of 2 claims")
}

func TestDemoStopsAfterAFailedStep(t *testing.T) {
	var out bytes.Buffer
	ran := false
	err := runSteps(t.Context(), &out, nil, []step{
		{"A step", func(context.Context, *state) error { return errors.New("no node answers") }},
		{"Another", func(context.Context, *state) error { ran = true; return nil }},
	}, 0)
	require.Equal(t, 1, exit.Code(err))
	require.ErrorContains(t, err, "A step: no node answers")
	require.False(t, ran)
}

func TestTheFencedResourceRefusesOldTokens(t *testing.T) {
	f := fenced{value: "old"}
	read, err := f.open(7)
	require.NoError(t, err)
	require.Equal(t, "old", read)
	require.ErrorIs(t, f.write(6, "stale"), errStale)
	_, err = f.open(6)
	require.ErrorIs(t, err, errStale)
	require.NoError(t, f.write(7, "new"))
	require.Equal(t, "new", f.value)
}
