//go:build integration

package main

import (
	"maps"
	"os"
	"slices"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

func sampleModule(t *testing.T) (root string) {
	root = t.TempDir()
	require.NoError(t, os.CopyFS(root, fstest.MapFS{
		"go.mod": {Data: []byte("module sample\n")},
		"a.go": {Data: []byte(`package sample
			const limit = 9
			func count() (n int) { n = 1; double(&n); return }
			func double(n *int)  { *n *= 2 }`)},
		"a_test.go": {Data: []byte(`package sample
			import "testing"
			func TestPositive(t *testing.T) { if n := count(); n <= 0 || n > limit { t.Fail() } }
			func TestBroken(t *testing.T)   { t.Fail() }
			func TestSkipped(t *testing.T)  { t.Skip() }`)},
	}))
	return root
}

func sampleBug(old, new, test string) Mutant {
	return Mutant{Name: old + " to " + new, File: "a.go", Old: old, New: new, Test: ". " + test}
}

func TestOnlyTheBugThatIsTurnedOnCanFailATest(t *testing.T) {
	isHarmful := map[Mutant]bool{
		sampleBug("1", "0", "TestPositive"): true,
		sampleBug("1", "3", "TestPositive"): false,
		sampleBug("2", "0", "TestPositive"): true,
		sampleBug("2", "5", "TestPositive"): false,
	}
	r, err := newRunner(sampleModule(t), slices.Collect(maps.Keys(isHarmful)))
	require.NoError(t, err)
	defer r.close()
	for m, want := range isHarmful {
		killed, err := r.try(m)
		require.NoError(t, err)
		require.Equal(t, want, killed, m.Name)
	}
}

func TestABugThatCannotBeTriedIsAnError(t *testing.T) {
	root := sampleModule(t)
	for m, want := range map[Mutant]string{
		sampleBug("1", "+", "TestPositive"): "does not compile",
		sampleBug("7", "0", "TestPositive"): "occurs 0 times",
		sampleBug("9", "0", "TestPositive"): "not inside the body",
		sampleBug("1", "0", "TestBroken"):   "does not pass",
		sampleBug("1", "0", "TestSkipped"):  "does not pass",
		sampleBug("1", "0", "TestMissing"):  "does not pass",
	} {
		r, err := newRunner(root, []Mutant{m})
		if err == nil {
			_, err = r.try(m)
			r.close()
		}
		require.ErrorContains(t, err, want)
	}
}
