package probes_test

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/cmd/distlock/internal/probes"
	"github.com/lilith/distlock/memory"
)

// serve returns a function that asks h for a path.
func serve(t *testing.T, h *probes.Handler) (get func(path string) (status int, body string)) {
	return getter(t, listen(t, h))
}

func listen(t *testing.T, h *probes.Handler) (addr string) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(h.Serve(listener))
	return listener.Addr().String()
}

func getter(t *testing.T, addr string) (get func(path string) (status int, body string)) {
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	return func(path string) (int, string) {
		answer, err := client.Get("http://" + addr + path)
		require.NoError(t, err)
		defer answer.Body.Close()
		body, err := io.ReadAll(answer.Body)
		require.NoError(t, err)
		return answer.StatusCode, string(body)
	}
}

func status(code int, _ string) int  { return code }
func body(_ int, text string) string { return text }

// acquire returns a lease, and a function that makes it lost.
func acquire(t *testing.T) (lease *distlock.Handle, lose func()) {
	var server memory.Server
	locker, err := server.Locker(distlock.Config{TTL: time.Hour})
	require.NoError(t, err)
	lease, err = locker.Acquire(t.Context(), "job")
	require.NoError(t, err)
	return lease, func() {
		server.Delete("job")
		require.ErrorIs(t, lease.Extend(t.Context(), 0), distlock.ErrLost)
	}
}

func TestARunIsReadyFromTheFirstAnswerOfRedisOn(t *testing.T) {
	for _, answer := range []error{nil, distlock.ErrHeld} {
		h := new(probes.Handler)
		get := serve(t, h)
		for _, failure := range []error{distlock.ErrUnavailable, distlock.ErrRejected} {
			h.NoteAttempt(distlock.Event{Err: failure})
			require.Equal(t, http.StatusServiceUnavailable, status(get("/readyz")))
			require.Equal(t, http.StatusOK, status(get("/livez")))
		}
		h.NoteAttempt(distlock.Event{Err: answer})
		h.NoteAttempt(distlock.Event{Err: distlock.ErrUnavailable})
		require.Equal(t, http.StatusOK, status(get("/readyz")))
	}
}

func TestOnlyACommandThatHasTheLockIsAskedWhetherItIsAlive(t *testing.T) {
	var own atomic.Int64
	own.Store(http.StatusInternalServerError)
	command := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.Error(w, r.URL.Path, int(own.Load()))
	}))
	defer command.Close()
	target, err := url.Parse(command.URL + "/secret")
	require.NoError(t, err)
	h := &probes.Handler{Grace: time.Hour, LivenessURL: target}
	get := serve(t, h)
	require.Equal(t, http.StatusOK, status(get("/livez")), "a standby")

	lease, lose := acquire(t)
	defer h.NoteStart(lease)()
	for answer, want := range map[int]int{200: 200, 204: 200, 304: 200, 400: 503, 404: 503, 500: 503} {
		own.Store(int64(answer))
		code, text := get("/livez")
		require.Equal(t, want, code, "the command answers with %d", answer)
		require.NotContains(t, text, "secret")
	}
	command.Close()
	code, text := get("/livez")
	require.Equal(t, http.StatusServiceUnavailable, code)
	require.Equal(t, "the program does not answer\n", text)

	lose()
	require.Equal(t, http.StatusOK, status(get("/livez")), "a command that stops within its grace")
}

func TestACommandThatOutlivesItsLostLeaseIsNotAlive(t *testing.T) {
	h := &probes.Handler{Grace: time.Millisecond}
	get := serve(t, h)
	lease, lose := acquire(t)
	ended := h.NoteStart(lease)
	require.Equal(t, http.StatusOK, status(get("/livez")))
	lose()
	isDead := func() bool { return status(get("/livez")) == http.StatusServiceUnavailable }
	require.Eventually(t, isDead, time.Minute, time.Millisecond)
	ended()
	require.Equal(t, http.StatusOK, status(get("/livez")))
}

func TestTheGaugeIsOneWhileTheCommandHasTheLock(t *testing.T) {
	const series = "# TYPE distlock_lock_count gauge\n" + `distlock_lock_count{distlock_lock_key="a\"} 1\n\\` + "\uFFFD\"} "
	h := &probes.Handler{Key: "a\"} 1\n\\\xff"}
	get := serve(t, h)
	require.Equal(t, series+"0\n", body(get("/metrics")))
	lease, lose := acquire(t)
	defer h.NoteStart(lease)()
	require.Equal(t, series+"1\n", body(get("/metrics")))
	lose()
	require.Equal(t, series+"0\n", body(get("/metrics")))
}
