package history_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/chaos/history"
)

func TestEachRowHasItsTraits(t *testing.T) {
	for _, row := range history.Rows() {
		traits := row.Traits()
		require.True(t, traits.Name != "" && traits.Meaning != "", "add row %d to the table in row.go", row)
		require.Equal(t, traits.ImitatedOn == "", traits.Imitation == "", row)
		var named history.Row
		require.NoError(t, named.UnmarshalText([]byte(traits.Name)))
		require.Equal(t, row, named, "two rows have one name")
	}
}
