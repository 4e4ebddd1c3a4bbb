package transport

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// lagFor keeps a measurement of s from the mutex for at least d, as a burst of callers does. It returns how long r
// would wait for an answer just before the measurement ends.
func lagFor(t *testing.T, s *Sender, d time.Duration, r *Request) time.Duration {
	t.Helper()
	s.mu.Lock()
	s.measureLag(s.now())
	time.Sleep(d)
	s.measureLag(s.now()) // A further round of probes must not restart it.
	wait := r.longestSilence()
	s.mu.Unlock()
	require.Eventually(t, func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		return s.laggingSince == 0
	}, time.Minute, time.Millisecond)
	return wait
}

// Virtual time has no lag. Package busy has the burst itself, on a real server.
func TestTheLagOfTheProcessLengthensOnlyTheReadTimeout(t *testing.T) {
	const lag = 10 * time.Millisecond
	s := &Sender{epoch: time.Now().Add(-time.Second)}
	request := func(readTimeout, patience time.Duration) *Request {
		return &Request{
			sender: s, lane: &lane{readTimeout: readTimeout}, lagBefore: s.totalLag(),
			Timeout: 100 * time.Millisecond, Patience: patience,
		}
	}

	r := request(time.Second, time.Hour)
	require.GreaterOrEqual(t, lagFor(t, s, lag, r), time.Second+lag, "it counts before it is over")
	require.GreaterOrEqual(t, lagFor(t, s, lag, r), time.Second+2*lag, "it adds up")
	require.Equal(t, time.Second, request(time.Second, time.Hour).longestSilence(), "a later request gains nothing")

	require.Equal(t, time.Second+lag/2, lagFor(t, s, lag, request(time.Second, time.Second+lag/2)), "half of the TTL")
	require.Equal(t, time.Hour, lagFor(t, s, lag, request(NoTimeout, time.Hour)), "a client without a timeout")
	require.Equal(t, 350*time.Millisecond, lagFor(t, s, lag, request(time.Second, 0)), "a NodeTimeout")
}
