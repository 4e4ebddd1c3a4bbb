package chaoscmd

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/lilith/distlock/chaos"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestChaosWarnsBeforeItUsesExistingServers(t *testing.T) {
	o := chaos.Options{URLs: []string{"redis://one", "redis://two"}}
	var out strings.Builder
	warn(&out, &o)
	require.Contains(t, out.String(), "keys named distlock-chaos:*")
	require.Contains(t, out.String(), "No other key, script or setting is touched")
	out.Reset()
	o.AllowDestructive = true
	warn(&out, &o)
	require.Contains(t, out.String(), "keys named distlock-chaos:*")
	require.Contains(t, out.String(), "FLUSHALL destroys ALL data")
}
