package output_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/cmd/distlock/internal/output"
	"github.com/lilith/distlock/internal/advice/remedy"
	"github.com/lilith/distlock/internal/advice/wording"
)

func TestAWaitReportsAnOutageOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var said []string
		hooks := output.ReportOutage(func(text string) { said = append(said, text) })
		hangs := &remedy.Error{
			Err:    errors.New("no answer within 2s"),
			Remedy: remedy.Remedy{Message: wording.Messagef("raise %s", wording.NodeTimeout)},
		}
		attempts := func(ctx context.Context, err error, d time.Duration) {
			for range int(d / time.Second) {
				hooks.Vote(distlock.Event{Op: "acquire", Vote: distlock.Vote{Node: "b", Err: hangs}})
				hooks.Vote(distlock.Event{Op: "acquire", Vote: distlock.Vote{Node: "a", Outcome: distlock.Granted}})
				hooks.Attempt(distlock.Event{Context: ctx, Err: err})
				time.Sleep(time.Second)
			}
		}
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		attempts(t.Context(), distlock.ErrUnavailable, 9*time.Second)
		attempts(t.Context(), distlock.ErrHeld, time.Minute)
		attempts(t.Context(), distlock.ErrUnavailable, 10*time.Second)
		attempts(ended, distlock.ErrUnavailable, time.Minute)
		require.Empty(t, said)
		attempts(t.Context(), distlock.ErrUnavailable, time.Hour)
		require.Equal(t, []string{
			"still waiting, because too few servers can grant the lock\n\tb: no answer within 2s (raise --node-timeout)",
		}, said)
	})
}
