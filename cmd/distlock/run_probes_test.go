//go:build integration && unix

package main

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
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

func TestThePortOfTheLivenessURLIsParsed(t *testing.T) {
	t.Parallel()
	nodes, addr := startNodes(t, 1), redistest.ClosedAddr(t)
	for url, want := range map[string]string{
		"http://127.0.0.1:0":                             "from 1 to 65535",
		"http://127.0.0.1:99999":                         "from 1 to 65535",
		"https://" + strings.Replace(addr, ":", ":0", 1): "the same port",
	} {
		code, _, stderr := asProcess(t, args("run", flags(nodes), "--listen", addr, "--liveness-url", url, "--", "true")...)
		require.Equal(t, exit.Usage, code, url)
		require.Contains(t, stderr, want, url)
	}
}

// A probedRun is a run whose command needs a second to stop, which is longer than its grace.
type probedRun struct {
	*session
	isBroken atomic.Bool
	livez    string
	isFree   func() bool
}

func startProbedRun(t *testing.T) *probedRun {
	nodes, addr, r := startNodes(t, 1), redistest.ClosedAddr(t), new(probedRun)
	command := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if r.isBroken.Load() {
			w.WriteHeader(http.StatusInternalServerError)
		}
	}))
	t.Cleanup(command.Close)
	r.session = runUnderLock(t, args(flags(nodes), "--listen", addr, "--liveness-url", command.URL, "--grace", "10ms"),
		`trap 'trap "" TERM; echo stopping; sleep 1; exit 0' TERM; echo held; while :; do sleep 0.05; done`)
	require.Equal(t, "held", r.line())
	r.isFree = func() bool { return !nodes[0].Exists("job") }
	r.livez = "http://" + addr + "/livez"
	r.isBroken.Store(true)
	require.Equal(t, http.StatusServiceUnavailable, r.probe())
	return r
}

// probe returns the status 0 if there is no answer.
func (r *probedRun) probe() (status int) {
	answer, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Get(r.livez)
	if err != nil {
		return 0
	}
	defer answer.Body.Close()
	return answer.StatusCode
}

func TestAfterAFailedProbeSIGTERMEndsTheCommandWithinItsGrace(t *testing.T) {
	t.Parallel()
	r := startProbedRun(t)
	r.signal(syscall.SIGTERM)
	r.rest()
	require.Contains(t, r.wait(), "ending the program")
	require.True(t, r.isFree())
}

func TestACommandThatFailsItsProbeOnlyAtItsShutdownGetsItsTime(t *testing.T) {
	t.Parallel()
	r := startProbedRun(t)
	r.isBroken.Store(false)
	require.Equal(t, http.StatusOK, r.probe())
	r.signal(syscall.SIGTERM)
	require.Equal(t, "stopping", r.line())
	r.isBroken.Store(true)
	r.probe()
	r.endsWith(0)
}
