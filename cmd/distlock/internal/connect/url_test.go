package connect

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNoDefaultStandsInForAPartOfAnAddressThatIsEmpty(t *testing.T) {
	for address, want := range map[string]error{
		"redis://":           errNoHost,
		"rediss://:":         errNoHost,
		"redis:///1":         errNoHost,
		"redis://app:x@":     errNoHost,
		"redis://a.invalid:": errNoPort,
		"redis://[::1]:/1":   errNoPort,
		"redis://a.invalid":  nil,
		"redis://a.invalid/": nil,
		"redis://[::1]":      nil,
		"unix:///run/redis":  nil,
	} {
		_, err := parseURL(nodes, address, false)
		require.Equal(t, want, err, address)
	}
}
