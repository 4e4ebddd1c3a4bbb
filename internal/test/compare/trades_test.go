package compare

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheTradesApplyOnlyAgainstTheLastRelease(t *testing.T) {
	listed := trades
	t.Cleanup(func() { trades = listed })
	trades = Trades{{Situations: "."}} // An empty list would pass with any commit.

	require.Equal(t, trades, TradesAgainst(tradesAgainst+"0123abcd"))
	require.Empty(t, TradesAgainst("0123abcd"))
}
