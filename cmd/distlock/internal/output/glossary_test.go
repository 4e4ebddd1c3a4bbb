package output_test

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/cmd/distlock/internal/output"
	"github.com/lilith/distlock/internal/advice/wording"
)

func TestTheGlossaryHasEveryTerm(t *testing.T) {
	source, err := os.ReadFile("../../../../internal/advice/wording/term.go")
	require.NoError(t, err)
	var terms []wording.Term
	for _, match := range regexp.MustCompile(`Term = "(.*)"`).FindAllSubmatch(source, -1) {
		terms = append(terms, wording.Term(match[1]))
	}
	require.ElementsMatch(t, terms, slices.Collect(maps.Keys(output.Glossary())))
}
