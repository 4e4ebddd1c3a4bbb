package released_test

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/advice/finding"
)

// Pipelines name ids in --accept, where an unknown id is a usage error. The severity decides the exit code of check.
func TestEachDocumentedFindingKeepsItsIDAndSeverity(t *testing.T) {
	severities := make(map[string]string)
	for _, kind := range finding.Kinds() {
		severities[kind.ID] = kind.Severity.String()
	}
	list, err := os.ReadFile("testdata/findings.txt")
	require.NoError(t, err)
	require.NotEmpty(t, list)
	for line := range strings.Lines(string(list)) {
		id, severity, _ := strings.Cut(strings.TrimSpace(line), " ")
		assert.Equal(t, severity, severities[id], "%s is gone, or has another severity", id)
	}
}
