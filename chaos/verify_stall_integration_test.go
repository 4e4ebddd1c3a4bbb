//go:build integration && unix

package chaos_test

import (
	"context"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/memory"
)

func TestVerifyPassesACorrectProgramWhoseProcessWasStopped(t *testing.T) {
	t.Parallel()
	const variable = "DISTLOCK_TEST_STALL"
	if os.Getenv(variable) == "" { // The stop must not hit other tests, so this one gets a process of its own.
		child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
		child.Env = append(os.Environ(), variable+"=1")
		out, err := child.CombinedOutput()
		require.NoError(t, err, "%s", out)
		return
	}
	var server memory.Server
	recorder := chaos.NewRecorder()
	locker, err := server.Locker(distlock.Config{TTL: second, Trace: recorder.Trace("web-1")})
	require.NoError(t, err)
	defer locker.Close()
	stop := exec.CommandContext(t.Context(), "sh", "-c", "kill -STOP $PPID; sleep 3; kill -CONT $PPID")
	_ = locker.Do(t.Context(), "k", func(held context.Context) error {
		defer recorder.Section("web-1", "k")()
		require.NoError(t, stop.Start())
		<-held.Done()
		return nil
	}, distlock.WithWait(time.Minute))
	_ = stop.Wait() // On a busy machine, the lease may have ended before the work began.
	chaos.Verify(t, recorder)
}
