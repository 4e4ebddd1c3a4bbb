package docs_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/memory"
)

// lossAfter returns the text of the error of a Do that works until its lease is lost.
func lossAfter(t *testing.T, fault func(*memory.Server), opts ...distlock.Option) (text string) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		var server memory.Server
		locker, err := server.Locker(distlock.Config{})
		require.NoError(t, err)
		err = locker.Do(t.Context(), "job", func(ctx context.Context) error {
			fault(&server)
			<-ctx.Done()
			server.SetDown(false)
			return nil
		}, opts...)
		require.ErrorIs(t, err, distlock.ErrLost)
		text = err.Error()
	})
	return text
}

func TestTheErrorTellsAnExpiredLeaseFromALostKey(t *testing.T) {
	deleted := lossAfter(t, func(s *memory.Server) { s.Delete("job") })
	require.Contains(t, deleted, "lease lost")
	require.NotContains(t, deleted, "it expired")

	outage := lossAfter(t, func(s *memory.Server) { s.SetDown(true) })
	require.Regexp(t, "lease lost: it expired .*(could not be extended|waited for an answer)", outage)

	hang := lossAfter(t, func(*memory.Server) {}, distlock.WithMaxHold(time.Hour))
	require.Regexp(t, "lease lost: it expired .*the limit of WithMaxHold", hang)
}
