//go:build integration

package docs_test

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"
)

func TestTheFaultTestFindsTheUsualMistake(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "export_test.go")
	wrong := strings.Replace(read(t, "faults/export_test.go"), "export(held)", "export(ctx)", 1)
	require.NoError(t, os.WriteFile(file, []byte(wrong), 0o600))
	cmd := exec.Command("go", "test", file)
	cmd.Env = append(os.Environ(), "DISTLOCK_SEED=7")
	output, err := cmd.CombinedOutput()
	require.Error(t, err, "%s", output)
	for _, part := range []string{"stop when the context ends", "partition (refusing) of nodes 0, 1, 2", "seed 7; DISTLOCK_SEED=7"} {
		require.Contains(t, string(output), part)
	}
}

// TestTheFenceTestTellsCorrectWorkersFromWrongOnes runs each DISTLOCK_SEEDS times, by default once. A wrong worker may get
// through one run in 25.
func TestTheFenceTestTellsCorrectWorkersFromWrongOnes(t *testing.T) {
	t.Parallel()
	runs, _ := strconv.Atoi(cmp.Or(os.Getenv("DISTLOCK_SEEDS"), "1"))
	for name, c := range map[string]struct {
		edits []string // pairs of an old and a new text
		says  string   // if the test fails; "" if it must pass
	}{
		"correct":                        {},
		"no fence":                       {[]string{"AND fence <= $1 AND $1 > 0", "", "AND fence = $2 AND fence > 0", "AND $2 = $2"}, "has no working fence"},
		"no fence in the last statement": {[]string{"AND fence = $2 AND fence > 0", "AND $2 = $2"}, "has no working fence"},
		"the token of the outer context": {[]string{"FromContext(held)", "FromContext(ctx)"}, "the token 0 for the outer context"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			file, program := filepath.Join(dir, "account_test.go"), filepath.Join(dir, "account.test")
			source := strings.NewReplacer(c.edits...).Replace(read(t, "fence/account_test.go"))
			require.NoError(t, os.WriteFile(file, []byte(source), 0o600))
			output, err := exec.Command("go", "test", "-c", "-o", program, file).CombinedOutput()
			require.NoError(t, err, "%s", output)

			var wrong, refused atomic.Int64
			var running errgroup.Group
			running.SetLimit(17)
			for seed := range runs {
				running.Go(func() error {
					cmd := exec.Command(program, "-test.v")
					cmd.Env = append(os.Environ(), fmt.Sprint("DISTLOCK_SEED=", seed+1))
					output, err := cmd.CombinedOutput()
					if (err == nil) != (c.says == "") || !strings.Contains(string(output), c.says) {
						wrong.Add(1)
						t.Logf("%s", output)
					}
					if strings.Contains(string(output), "fencing works") {
						refused.Add(1)
					}
					return nil
				})
			}
			require.NoError(t, running.Wait())
			t.Logf("%d of %d runs had the wrong verdict, and %d said that fencing works", wrong.Load(), runs, refused.Load())
			if c.says == "" {
				require.Zero(t, wrong.Load())
				require.Positive(t, refused.Load())
			}
			require.LessOrEqual(t, int(wrong.Load()), runs/25)
		})
	}
}

func TestTheFenceTestHasTheStatementsOfTheManual(t *testing.T) {
	_, statements := account(t)
	for _, statement := range statements {
		require.Contains(t, read(t, "fence/account_test.go"), strconv.Quote(statement))
	}
}
