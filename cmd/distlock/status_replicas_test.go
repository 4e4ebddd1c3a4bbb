//go:build integration

package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/test/redistest"
)

func TestStatusTakesTheLagOfAReplicaForSecondsOnlyWhereItIs(t *testing.T) {
	t.Parallel()
	master := redistest.Start(t)
	for version, isStuck := range map[string]bool{
		"valkey_version": true, "kvrocks_version": false, "dragonfly_version": false, "garnet_version": false,
	} {
		changes := strings.NewReplacer("redis_git_sha1", version,
			"connected_slaves:0", "connected_slaves:1\r\nslave0:ip=127.0.0.1,port=0,state=online,offset=60,lag=40")
		addr := redistest.NewFilter(t, master.Addr(), func(request []string, forward func([]string) string) string {
			reply := forward(request)
			if request[0] != "info" {
				return reply
			}
			_, text, _ := strings.Cut(changes.Replace(reply), "\n")
			return fmt.Sprintf("$%d\r\n%s\r\n", len(text), text)
		})
		code, stdout, stderr := inProcess("status", "--key", "job", "--min-replicas", "1", "--node-timeout", "10s", "--node", addr)
		require.Zero(t, code, stderr)
		require.Equal(t, isStuck, strings.Contains(stdout, "no new locks"), "%s: %s", version, stdout)
	}
}
