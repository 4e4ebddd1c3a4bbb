//go:build integration

package conformance_test

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestConformanceOnRealServers(t *testing.T) {
	t.Parallel()
	for name, nodes := range sizes {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := onRedis(t, nodes)
			for _, c := range cases {
				t.Run(c.name, func(t *testing.T) {
					for _, client := range f.clients {
						require.NoError(t, client.FlushAll(background).Err())
					}
					c.run(t, f)
				})
			}
		})
	}
}
