package diagnose

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestCallsThatHangAreLimitedAndNeverCancelled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, answer := caller{limit: time.Second}, make(chan struct{})
		var started atomic.Int64
		hang := func(ctx context.Context) (cancellable bool, err error) {
			started.Add(1)
			<-answer
			return ctx.Done() != nil, nil
		}
		for range 3 * maxAbandoned {
			_, err := call(t.Context(), c, hang)
			require.ErrorContains(t, err, "no answer within 1s")
		}
		require.EqualValues(t, maxAbandoned, started.Load())

		close(answer)
		synctest.Wait()
		cancellable, err := call(t.Context(), c, hang)
		require.NoError(t, err)
		require.False(t, cancellable)
		require.Empty(t, abandoned.count)
	})
}
