package docs_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/advice/finding"
)

// The page is also the record of the promised ids, so an id that is renamed or removed fails here.
func TestTheManualListsEachFindingUnderItsSeverity(t *testing.T) {
	var listed, defined []string
	for _, row := range regexp.MustCompile(`(?m)^\| (unsafe|risky|advice) \|.*\|(.*)\|$`).FindAllStringSubmatch(read(t, manual("command.md")), -1) {
		for id := range strings.SplitSeq(row[2], ",") {
			listed = append(listed, row[1]+" "+strings.Trim(id, " `"))
		}
	}
	ids := make(map[string]bool)
	for _, k := range finding.Kinds() {
		require.False(t, ids[k.ID], "%s names two kinds", k.ID)
		ids[k.ID], defined = true, append(defined, k.Severity.String()+" "+k.ID)
	}
	require.ElementsMatch(t, defined, listed)
}
