//go:build integration

package scenario_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/internal/test/tier"
)

// aheadSource is a library that changes the wall clock of a server. The offset in seconds is in a
// file next to the server's data directory, which is its working directory.
//
// libfaketime does not work: redis-server crashes at its start, because it allocates memory when an
// allocator reads the time.
const aheadSource = `
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

static long ahead(void) {
	char text[24];
	int fd = open("../ahead", O_RDONLY | O_CLOEXEC);
	if (fd < 0) return 0;
	long n = read(fd, text, sizeof text - 1);
	close(fd);
	if (n < 0) n = 0;
	text[n] = 0;
	return atol(text);
}

int clock_gettime(clockid_t id, struct timespec *ts) {
	int failed = syscall(SYS_clock_gettime, id, ts);
	if (!failed && id == CLOCK_REALTIME) ts->tv_sec += ahead();
	return failed;
}

int gettimeofday(struct timeval *tv, void *zone) {
	(void)zone;
	struct timespec ts;
	int failed = clock_gettime(CLOCK_REALTIME, &ts);
	if (!failed && tv) tv->tv_sec = ts.tv_sec, tv->tv_usec = ts.tv_nsec / 1000;
	return failed;
}

time_t time(time_t *t) {
	struct timespec ts;
	clock_gettime(CLOCK_REALTIME, &ts);
	if (t) *t = ts.tv_sec;
	return ts.tv_sec;
}
`

// ownClocks starts redis-server processes whose wall clocks can be set. This affects the expiry of
// keys, TIME and the uptime. It needs Linux and a C compiler, and skips the test without them. The
// test cannot run in parallel.
func ownClocks(t *testing.T, n int) *fixture {
	t.Helper()
	if runtime.GOOS != "linux" {
		t.Skip("needs LD_PRELOAD, as Linux has it")
	}
	compiler, err := exec.LookPath("cc")
	if err != nil {
		t.Skip("needs a C compiler (apt-get install gcc libc6-dev), to set the clocks of Redis servers")
	}
	tier.RequireRedis(t)
	dir := t.TempDir()
	source, library := filepath.Join(dir, "ahead.c"), filepath.Join(dir, "ahead.so")
	require.NoError(t, os.WriteFile(source, []byte(aheadSource), 0o600))
	out, err := exec.Command(compiler, "-shared", "-fPIC", "-O1", "-o", library, source).CombinedOutput()
	require.NoError(t, err, "%s", out)
	t.Setenv("LD_PRELOAD", library) // inherited by the servers, also after a restart

	c, err := chaos.StartProcesses(n, chaos.ClusterOptions{Dir: dir})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.Close()) })
	s := newFixture(t, c)
	ahead := make([]time.Duration, n)
	s.jump = func(node int, by time.Duration) {
		ahead[node] += by
		at := filepath.Join(dir, "node-"+strconv.Itoa(node), "ahead")
		// Rename the file into place. A server that read half of it would see its clock jump back.
		require.NoError(t, os.WriteFile(at+".new", []byte(strconv.Itoa(int(ahead[node].Seconds()))), 0o600))
		require.NoError(t, os.Rename(at+".new", at))
		s.requireAhead(node, ahead[node])
	}
	return s
}

// requireAhead waits until the server uses the new time. It reads the file only now and then.
func (s *fixture) requireAhead(node int, by time.Duration) {
	s.t.Helper()
	require.Eventually(s.t, func() bool {
		v, err := s.Nodes()[node].Do(s.t.Context(), "time")
		require.NoError(s.t, err)
		seconds, err := strconv.ParseInt(v.([]any)[0].(string), 10, 64)
		require.NoError(s.t, err)
		return time.Unix(seconds, 0).After(time.Now().Add(by - 10*time.Second))
	}, 20*time.Second, 5*time.Millisecond)
}
