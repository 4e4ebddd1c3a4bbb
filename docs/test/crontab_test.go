//go:build integration && unix

package docs_test

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/test/redistest"
)

// flagOf returns the duration that a command line gives to a flag, or 0.
func flagOf(t *testing.T, line, name string) time.Duration {
	t.Helper()
	m := regexp.MustCompile(`--` + name + ` (\S+)`).FindStringSubmatch(line)
	if m == nil {
		return 0
	}
	days, isDays := strings.CutSuffix(m[1], "d")
	if isDays {
		m[1] = days + "h"
	}
	d, err := time.ParseDuration(m[1])
	require.NoError(t, err)
	if isDays {
		d *= 24
	}
	return d
}

// The test shortens each --wait to a second.
func TestEveryCronLineEndsByItselfAndReportsADeadRedis(t *testing.T) {
	t.Parallel()
	bin := t.TempDir()
	output, err := exec.Command("go", "-C", root, "build", "-ldflags=-w", "-o", bin, "./cmd/distlock").CombinedOutput()
	require.NoError(t, err, string(output))
	local := strings.NewReplacer(
		"/usr/local/bin/distlock", bin+"/distlock", "/usr/local/bin/report", "true", "/usr/local/bin/worker", "true",
		"redis.example.com:6379", redistest.ClosedAddr(t),
		"s1.example.com:26379", redistest.ClosedAddr(t), "s2.example.com:26379", redistest.ClosedAddr(t),
		"s3.example.com:26379", redistest.ClosedAddr(t),
	)
	var lines []string
	for _, page := range pages(t) {
		for _, b := range blocks(t, page) {
			if b.language == "crontab" {
				lines = append(lines, scheduled(t, b)...)
			}
		}
	}
	require.NotEmpty(t, lines)
	for _, line := range lines {
		require.Positive(t, flagOf(t, line, "timeout"), "a job that hangs stops all later runs: %s", line)
		if guard := flagOf(t, line, "failover-guard"); guard > 0 {
			require.Greater(t, flagOf(t, line, "wait"), guard+flagOf(t, line, "timeout"), "a failover skips the next run: %s", line)
		}
		if period := flagOf(t, line, "once"); period > 0 {
			require.Greater(t, flagOf(t, line, "wait"), flagOf(t, line, "timeout"), "no machine takes over: %s", line)
			require.Less(t, flagOf(t, line, "wait"), period, "runs pile up: %s", line)
		}
		script := regexp.MustCompile(`--wait \S+`).ReplaceAllString(localize(t, local, line), "--wait 1s")
		cmd := exec.CommandContext(t.Context(), "sh", "-c", script)
		cmd.Env = []string{"PATH=" + os.Getenv("PATH")}
		output, _ := cmd.CombinedOutput()
		require.Equal(t, 69, cmd.ProcessState.ExitCode(), "%s\n%s", line, output)
		require.Regexp(t, "Redis is unavailable|too few nodes answered", string(output), line)
	}
}
