//go:build integration && unix

package main

import (
	"io"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/cmd/distlock/internal/exit"
	"github.com/lilith/distlock/internal/test/redistest"
)

// awaitProbe waits until a path has the status 200, and a body that ends as given.
func awaitProbe(t *testing.T, addr, path, end string) {
	t.Helper()
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	require.Eventually(t, func() bool {
		answer, err := client.Get("http://" + addr + path)
		if err != nil {
			return false
		}
		defer answer.Body.Close()
		body, _ := io.ReadAll(answer.Body)
		return answer.StatusCode == http.StatusOK && strings.HasSuffix(string(body), end)
	}, testTimeout, 10*time.Millisecond, "%s does not end with %q", path, end)
}

func TestARunAnswersProbesWhileItWaitsAndWhileItHasTheLock(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"--verbose", "--once=1h", "--shared"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			nodes, addr := startNodes(t, 1), redistest.ClosedAddr(t)
			lockAsOtherRun(t, nodes...)
			s := runUnderLock(t, args(flags(nodes), "--wait", "3650d", "--listen", addr, mode), `echo held; exec sleep 3600`)
			awaitProbe(t, addr, "/readyz", "")
			awaitProbe(t, addr, "/livez", "")
			awaitProbe(t, addr, "/metrics", `"job"} 0`+"\n")
			nodes[0].Del("job")
			require.Equal(t, "held", s.line())
			awaitProbe(t, addr, "/metrics", `"job"} 1`+"\n")
			s.signal(syscall.SIGTERM)
			s.endsWith(128 + int(syscall.SIGTERM))
		})
	}
}

func TestARunWhosePortIsTakenTakesNoLock(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 1)
	code, _, stderr := asProcess(t, args("run", flags(nodes), "--listen", nodes[0].Addr(), "--", "true")...)
	require.Equal(t, exit.Usage, code)
	require.Contains(t, stderr, "address already in use; choose a free port")
	require.Zero(t, nodes[0].CommandCount())
}
