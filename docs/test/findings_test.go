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
	for section := range strings.SplitSeq(read(t, manual("findings.md")), "\n## ") {
		severity, _, _ := strings.Cut(section, "\n")
		for _, row := range regexp.MustCompile("(?m)^\\| `([a-z-]+)` \\|").FindAllStringSubmatch(section, -1) {
			listed = append(listed, strings.ToLower(severity)+" "+row[1])
		}
	}
	ids := make(map[string]bool)
	for _, k := range finding.Kinds() {
		require.False(t, ids[k.ID], "%s names two kinds", k.ID)
		ids[k.ID], defined = true, append(defined, k.Severity.String()+" "+k.ID)
	}
	require.ElementsMatch(t, defined, listed)
}
