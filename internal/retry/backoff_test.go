package retry_test

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/retry"
)

const (
	ms = time.Millisecond

	mostJitter retry.Jitter = math.MaxUint64
)

var backoff = retry.Backoff{First: 100 * ms, Max: 500 * ms}

func TestTheDelayDoublesUpToTheMaximum(t *testing.T) {
	for failures, want := range []time.Duration{100 * ms, 100 * ms, 200 * ms, 400 * ms, 500 * ms, 500 * ms} {
		require.Equal(t, want, backoff.Delay(failures), "after %d failures", failures)
	}
	require.Equal(t, 500*ms, backoff.Delay(math.MaxInt))
	require.Equal(t, time.Second, retry.Backoff{First: time.Hour, Max: time.Second}.Delay(1))
}

func TestNoDelayIsShortEnoughForAHotLoop(t *testing.T) {
	for failures := range 4 {
		require.Equal(t, retry.MinDelay, retry.Backoff{First: 1, Max: 1}.Delay(failures))
	}
}

func TestTheTotalIsTheSumOfTheDelays(t *testing.T) {
	var sum time.Duration
	for retries := range 10 {
		require.Equal(t, sum, backoff.Total(retries))
		sum += backoff.Delay(retries + 1)
	}
}

func TestEndlessRetriesDoNotOverflow(t *testing.T) {
	require.Equal(t, retry.Forever, backoff.Total(math.MaxInt))
	require.Equal(t, retry.Forever, retry.Backoff{First: 1, Max: retry.Forever}.Total(math.MaxInt))
	require.Equal(t, retry.Forever, retry.Times(math.MaxInt, time.Hour))
}

func TestJitterCoversItsWholeRange(t *testing.T) {
	require.Zero(t, retry.Jitter(0).UpTo(time.Second))
	require.Equal(t, 500*ms, retry.Jitter(1<<63).UpTo(time.Second))
	require.Equal(t, time.Second, mostJitter.UpTo(time.Second))
	require.Equal(t, time.Second, retry.Jitter(0).Shorten(time.Second))
	require.Equal(t, 500*ms, mostJitter.Shorten(time.Second))
}
