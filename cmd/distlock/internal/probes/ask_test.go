package probes_test

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/cmd/distlock/internal/probes"
)

// leading returns the handler of a run whose command has the lock, and its own probe at target.
func leading(t *testing.T, target string) *probes.Handler {
	parsed, err := url.Parse(target)
	require.NoError(t, err)
	h := &probes.Handler{Grace: time.Hour, LivenessURL: parsed}
	lease, _ := acquire(t)
	t.Cleanup(h.NoteStart(lease))
	return h
}

func TestTheCommandIsJudgedAsByAKubelet(t *testing.T) {
	mux := http.NewServeMux()
	plain, secure := httptest.NewServer(mux), httptest.NewTLSServer(mux)
	defer plain.Close()
	defer secure.Close()
	mux.HandleFunc("/well/", func(http.ResponseWriter, *http.Request) {})
	mux.HandleFunc("/broken/", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusInternalServerError) })
	mux.HandleFunc("/cut", func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Content-Length", "1") })
	for path, target := range map[string]string{
		"/loop": "/loop", "/port": secure.URL + "/broken/", "/host": strings.Replace(plain.URL, "127.0.0.1", "localhost", 1) + "/broken/",
	} {
		mux.Handle(path, http.RedirectHandler(target, http.StatusFound))
	}
	for target, want := range map[string]int{
		plain.URL + "/well": 200, plain.URL + "/broken": 503, secure.URL + "/well": 200, secure.URL + "/broken": 503,
		plain.URL + "/loop": 503, plain.URL + "/port": 503, plain.URL + "/host": 200, plain.URL + "/cut": 503,
	} {
		require.Equal(t, want, status(serve(t, leading(t, target))("/livez")), target)
	}
}

func TestACommandHasFailedOnlyIfItFailsItsLatestProbeAndAnotherOne(t *testing.T) {
	var isBroken atomic.Bool
	command := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if isBroken.Load() {
			w.WriteHeader(http.StatusInternalServerError)
		}
	}))
	defer command.Close()
	h := leading(t, command.URL)
	get := serve(t, h)
	isBroken.Store(true)
	require.False(t, h.HasFailed(t.Context()), "no probe has failed")
	get("/livez")
	require.True(t, h.HasFailed(t.Context()))
	isBroken.Store(false)
	require.Eventually(t, func() bool { return !h.HasFailed(t.Context()) }, time.Minute, time.Millisecond, "it has recovered")
	get("/livez")
	isBroken.Store(true)
	require.False(t, h.HasFailed(t.Context()), "the latest probe has passed")
}

func TestACommandWhoseProbeIsAlwaysSlowHasNotFailed(t *testing.T) {
	var probes atomic.Int64
	command := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if probes.Add(1) == 2 {
			w.WriteHeader(http.StatusInternalServerError)
			return
		}
		time.Sleep(1200 * time.Millisecond)
	}))
	defer command.Close()
	h := leading(t, command.URL)
	get := serve(t, h)
	get("/livez")
	get("/livez")
	require.False(t, h.HasFailed(t.Context()))
	require.EqualValues(t, 3, probes.Load())
}
