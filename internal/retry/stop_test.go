package retry_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/retry"
)

func TestOnlyARejectionOrAnAwaitedSuccessStopsACall(t *testing.T) {
	for cause := retry.None; cause <= retry.Rejected; cause++ {
		rejected := cause == retry.Rejected
		require.Equal(t, rejected, retry.StopRule{}.Stops(cause, true), cause)
		require.Equal(t, rejected || cause == retry.Completed, retry.StopRule{OnCompleted: true}.Stops(cause, false), cause)
	}
	require.True(t, retry.StopRule{OnCompleted: true}.Stops(retry.Held, true), "another library's owner records no success")
}

// rejectUntilStopped notes a rejection every second, and returns after how long r stops the call.
func rejectUntilStopped(r retry.StopRule) time.Duration {
	for began := time.Now(); ; time.Sleep(time.Second) {
		if r.Note(retry.Rejected); r.Stops(retry.Rejected, false) {
			return time.Since(began)
		}
	}
}

func TestRejectionsAreOutlastedOnlyAfterAnAcceptedRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := retry.StopRule{Rejections: new(retry.Rejections)}
		r.Note(retry.Unanswered)
		require.Zero(t, rejectUntilStopped(r))
		for _, accepted := range []retry.Cause{retry.None, retry.Held, retry.Split} {
			r.Note(accepted)
			require.Equal(t, retry.RejectionLimit, rejectUntilStopped(r))
		}
	})
}

func TestAnOutageNeitherCountsAsRejectionsNorResetsThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := retry.StopRule{Rejections: &retry.Rejections{Accepted: true}}
		r.Note(retry.Rejected)
		time.Sleep(20 * time.Second)
		r.Note(retry.Unanswered)
		time.Sleep(time.Hour)
		require.Equal(t, retry.RejectionLimit-20*time.Second, rejectUntilStopped(r))
	})
}
