package main

import (
	"fmt"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

var (
	times       = regexp.MustCompile(`[0-9.]+ s\b`)
	failedCalls = regexp.MustCompile(`\d+ of \d+ calls failed`)
	lostLeases  = regexp.MustCompile(`[1-9]\d* of \d+ leases lost`)
)

// withoutNoise removes from a table what differs between two runs. Of the counts, it keeps whether more than
// 1 % of the calls have failed, and whether any lease was lost.
func withoutNoise(table string) string {
	table = failedCalls.ReplaceAllStringFunc(table, func(text string) string {
		var s share
		_, _ = fmt.Sscanf(text, "%d of %d", &s.harmed, &s.of) // The pattern has matched both numbers.
		if 100*s.harmed <= s.of {
			return fmt.Sprintf("at most 1 %% of %d calls failed", s.of)
		}
		return fmt.Sprintf("over 1 %% of %d calls failed", s.of)
	})
	return times.ReplaceAllString(lostLeases.ReplaceAllString(table, "some leases lost"), "N s")
}

func TestTwoTablesDifferIfOnlyOneFailsManyCallsOrLosesALease(t *testing.T) {
	cell := func(failed, lost int) string {
		return withoutNoise(outcome{failedCalls: share{failed, 200}, lostLeases: share{lost, 10}}.String())
	}
	require.Equal(t, cell(0, 0), cell(2, 0))
	require.Equal(t, cell(3, 1), cell(100, 10))
	require.NotEqual(t, cell(2, 0), cell(3, 0))
	require.NotEqual(t, cell(0, 0), cell(0, 1))
	require.NotEqual(t, cell(0, 0), cell(0, 10))
}

func TestArgumentsChooseRowsByAPartOfTheirNames(t *testing.T) {
	rows, err := faultsNamed(nil)
	require.NoError(t, err)
	require.Len(t, rows, len(faults))

	rows, err = faultsNamed([]string{"contested", "rolling"})
	require.NoError(t, err)
	require.Len(t, rows, 3)

	_, err = faultsNamed([]string{"rolling", "--help"})
	require.ErrorContains(t, err, `"--help"`)
}
