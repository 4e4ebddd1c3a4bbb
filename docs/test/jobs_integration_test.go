//go:build integration && unix

package docs_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/test/redistest"
)

func TestAJobCanBePausedAndAFailedRunNeedNotBeRepeated(t *testing.T) {
	t.Parallel()
	sh := newShell(t, []string{"redis.example.com:6379", redistest.Start(t).Addr()})
	all := blocks(t, manual("jobs.md"))
	pause := strings.TrimSpace(all[slices.IndexFunc(all, func(b block) bool { return strings.Contains(b.text, "--keep") })].text)
	const (
		key     = " --node redis.example.com:6379 --key myapp:nightly-report "
		job     = "distlock run" + key + "--once 12h --wait 1s -- sh -c '(echo ran; exit 3) || true'"
		release = "distlock release" + key + `--token "$(distlock status` + key + `| awk '$1 == "token" {print $2}')" >/dev/null`
	)
	for _, step := range []struct{ command, want, why string }{
		{pause, "0", "the pause begins"},
		{job, "75", "a run waits in vain"},
		{release, "0", "the pause ends"},
		{job, "ran\n0", "the job runs, and hides its failure"},
		{job, "0", "it is not repeated"},
		{pause, "75", "no pause begins within the period"},
	} {
		got := sh.run(t, t.TempDir(), "set +e; "+step.command+" 2>/dev/null; printf %d $?")
		require.Equal(t, step.want, got, step.why)
	}
}
