package retry_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/retry"
)

func TestEachWaitStaysBelowWhatNodeTimeoutPromises(t *testing.T) {
	require.Less(t, retry.LongestWait(nodeTimeout), 4*nodeTimeout)
	require.Less(t, retry.WaitOnSilentNode(nodeTimeout), nodeTimeout*3/2)
	require.Less(t, retry.WaitBehindRelease(nodeTimeout)+retry.WaitOnSilentNode(nodeTimeout), 4*nodeTimeout)
}

func TestATimeoutCanBeRecoveredFromItsWait(t *testing.T) {
	require.Equal(t, nodeTimeout, retry.TimeoutWithin(retry.LongestWait(nodeTimeout)))
}

func TestThePhasesOfCloseFitIntoTwoSeconds(t *testing.T) {
	require.Less(t, retry.CloseTimeOfCalls+retry.LastAnswersTime, retry.CloseTime)
	require.Less(t, retry.CloseTime, 2*time.Second)
}
