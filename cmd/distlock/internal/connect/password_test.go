package connect

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestAnUnusablePasswordFileIsRefused(t *testing.T) {
	file := filepath.Join(t.TempDir(), "password")
	_, err := readPassword(file)
	require.ErrorContains(t, err, "--password-file: open")
	for content, want := range map[string]string{"\n": "is empty", strings.Repeat("x", maxPasswordFile+1): "has more than"} {
		require.NoError(t, os.WriteFile(file, []byte(content), 0o600))
		_, err = readPassword(file)
		require.ErrorContains(t, err, want)
	}
}

func TestThePasswordOfAURLComesFirst(t *testing.T) {
	require.Equal(t, "redis://app:own@host", withPassword("redis://app:own@host", "other"))
}
