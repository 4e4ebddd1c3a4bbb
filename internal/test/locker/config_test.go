package locker_test

import (
	"math"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/assemble"
)

func TestTheZeroConfigHasTheDocumentedDefaults(t *testing.T) {
	cfg, err := distlock.Config{}.Validate()
	require.NoError(t, err)
	require.EqualExportedValues(t, distlock.Config{
		TTL: 30 * time.Second, MaxRetries: 3, RetryDelay: 100 * time.Millisecond, MaxRetryDelay: 2 * time.Second,
		NodeTimeout: 200 * time.Millisecond, DriftFactor: 0.01,
	}, cfg)
}

func TestValidateIsIdempotent(t *testing.T) {
	for _, cfg := range []distlock.Config{
		{}, {MaxRetries: distlock.NoRetries}, {MaxRetries: distlock.RetryForever}, {TTL: 1500 * time.Microsecond * 9},
	} {
		once, err := cfg.Validate()
		require.NoError(t, err)
		twice, err := once.Validate()
		require.NoError(t, err)
		require.Equal(t, once, twice)
	}
}

func TestTheNodeTimeoutIsAtMostHalfOfTheTTL(t *testing.T) {
	cfg, err := distlock.Config{TTL: 100 * time.Millisecond}.Validate()
	require.NoError(t, err)
	require.Equal(t, 50*time.Millisecond, cfg.NodeTimeout)
}

func TestAFractionOfAMillisecondIsRoundedUp(t *testing.T) {
	cfg, err := distlock.Config{TTL: 10*time.Millisecond + 1}.Validate()
	require.NoError(t, err)
	require.Equal(t, 11*time.Millisecond, cfg.TTL)
}

func TestAnInvalidFieldIsNamedWithItsBoundsAndARemedy(t *testing.T) {
	for _, c := range []struct {
		cfg   distlock.Config
		words []string
	}{
		{distlock.Config{TTL: 500 * time.Microsecond}, []string{"Config.TTL", "500µs", "10ms"}},
		{distlock.Config{TTL: 30}, []string{"Config.TTL", "nanoseconds", "multiply 30 by its unit, such as time.Millisecond"}},
		{distlock.Config{TTL: 30000}, []string{"Config.TTL", "multiply 30000 by its unit"}},
		{distlock.Config{TTL: -time.Second}, []string{"Config.TTL", "-1s", "10ms"}},
		{distlock.Config{TTL: math.MaxInt64}, []string{"Config.TTL", "at most"}},
		{distlock.Config{TTL: time.Hour, RestartGuard: time.Minute}, []string{"Config.TTL", "1h0m0s", "Config.RestartGuard", "1m0s", "shorten"}},
		{distlock.Config{TTL: time.Minute + time.Millisecond, RestartGuard: time.Minute}, []string{"Config.TTL", "Config.RestartGuard"}},
		{distlock.Config{RestartGuard: 3 * time.Second}, []string{"Config.TTL", "30s", "Config.RestartGuard"}},
		{distlock.Config{Owner: "web 7"}, []string{"Config.Owner", `"web 7"`, "spaces", "replace"}},
		{distlock.Config{Owner: "web\n7"}, []string{"Config.Owner", `"web\n7"`}},
		{distlock.Config{Owner: "web\xff"}, []string{"Config.Owner", `"web\xff"`, "UTF-8"}},
		{distlock.Config{Owner: strings.Repeat("w", 256)}, []string{"Config.Owner", "256", "255", "shorten"}},
		{distlock.Config{Grace: -time.Second}, []string{"Config.Grace", "from 0 to 15s"}},
		{distlock.Config{Grace: time.Second + 1, TTL: 2 * time.Second}, []string{"Config.Grace", "from 0 to 1s", "lengthen the TTL"}},
		{distlock.Config{Grace: 15 * time.Second, DriftFactor: 0.5}, []string{"Config.Grace", "leaves nothing", "Config.DriftFactor"}},
		{distlock.Config{RenewEvery: 250}, []string{"Config.RenewEvery", "250ns", "at least 10ms"}},
		{distlock.Config{RenewEvery: -time.Second}, []string{"Config.RenewEvery", "-1s", "at least 10ms"}},
		{distlock.Config{RestartGuard: -1}, []string{"Config.RestartGuard", "negative"}},
		{distlock.Config{FailoverGuard: -1}, []string{"Config.FailoverGuard", "negative"}},
		{distlock.Config{FailoverGuard: time.Minute}, []string{"Config.FailoverGuard", "set Config.MinReplicas to 1", "Config.RestartGuard"}},
		{distlock.Config{FailoverGuard: time.Second, MinReplicas: 1}, []string{"Config.TTL", "30s", "lengthen Config.FailoverGuard"}},
		{distlock.Config{RestartGuard: time.Second}, []string{"TTL to at most 1s", "WithMaxHold"}},
		{distlock.Config{MaxRetries: -3}, []string{"Config.MaxRetries", "-3", "NoRetries", "RetryForever"}},
		{distlock.Config{RetryDelay: -1}, []string{"Config.RetryDelay", "negative", "100ms"}},
		{distlock.Config{MaxRetryDelay: -1}, []string{"Config.MaxRetryDelay", "negative", "2s"}},
		{distlock.Config{NodeTimeout: -1}, []string{"Config.NodeTimeout", "negative", "leave it 0"}},
		{distlock.Config{NodeTimeout: time.Second, TTL: time.Second}, []string{"Config.NodeTimeout", "1s", "below the TTL", "Config.TTL"}},
		{distlock.Config{DriftFactor: -0.1}, []string{"Config.DriftFactor", "-0.1", "below 1"}},
		{distlock.Config{DriftFactor: 1}, []string{"Config.DriftFactor", "below 1"}},
		{distlock.Config{DriftFactor: math.NaN()}, []string{"Config.DriftFactor", "NaN"}},
		{distlock.Config{DriftFactor: 0.9, TTL: 10 * time.Millisecond}, []string{"Config.TTL", "drift", "Config.DriftFactor"}},
	} {
		_, err := assemble.Locker(newFakeStore(), c.cfg)
		require.ErrorIs(t, err, distlock.ErrInvalidArgument, "%+v", c.cfg)
		for _, w := range c.words {
			require.ErrorContains(t, err, w)
		}
	}
}
