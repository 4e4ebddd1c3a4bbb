package invariant_test

import (
	"os"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/chaos/invariant"
)

func TestTheDesignListsEachInvariantWithItsDescription(t *testing.T) {
	page, err := os.ReadFile("../../../design/chaos.md")
	require.NoError(t, err)
	var listed []invariant.Invariant
	for _, row := range regexp.MustCompile(`(?m)^\| (I\d+) \| (.+) \|$`).FindAllStringSubmatch(string(page), -1) {
		listed = append(listed, invariant.Invariant{Number: row[1], Description: row[2]})
	}
	require.Equal(t, invariant.All, listed)
}
