package diagnose

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
)

func TestVersionsWithFaultsAreReported(t *testing.T) {
	for _, c := range []struct {
		info, fsync string
		severity    distlock.Severity
		remedy      string // "" if the version is sound
	}{
		{"redis_version:4.0.14", "", distlock.Unsafe, "upgrade to 5 or later"},
		{"redis_version:5.0.0", "", 0, ""},
		{"redis_version:7.0.4", "always", distlock.Risky, "upgrade to 7.0.5 or later"},
		{"redis_version:7.0.4", "everysec", 0, ""},
		{"redis_version:7.0.15", "always", 0, ""},
		{"redis_version:6.2.14", "always", 0, ""},
		{"redis_version:10.0.0", "always", 0, ""},
		{"redis_version:7.4.0\r\ndragonfly_version:df-v1.11.0", "", distlock.Unsafe, "upgrade to 1.11.1 or later"},
		{"redis_version:7.4.0\r\ndragonfly_version:df-v1.9.0", "", 0, ""},
		{"redis_version:7.4.3\r\ngarnet_version:1.0.84", "", distlock.Risky, "enable it, or use another server"},
		{"redis_version:4.0.0\r\nkvrocks_version:2.14.0", "", 0, ""},
		{"", "", 0, ""},
	} {
		s := &settings{info: parseInfo("# Server\r\n" + c.info + "\r\n"), fsync: c.fsync}
		f := s.checkVersion()
		if c.remedy == "" {
			require.Nil(t, f, c.info)
			continue
		}
		require.NotNil(t, f, c.info)
		require.Equal(t, c.severity, f.Severity, c.info)
		require.Equal(t, c.remedy, f.Remedy, c.info)
	}
}
