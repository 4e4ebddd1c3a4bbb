package main

import (
	"os"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/test/redistest"
)

func TestOnlyATestThatTheBugMakesFailKillsIt(t *testing.T) {
	redistest.Slow(t) // it compiles
	r := newRunner(t.TempDir())
	require.NoError(t, os.CopyFS(r.root, fstest.MapFS{
		"go.mod": {Data: []byte("module sample\n")},
		"a.go":   {Data: []byte("package sample\nvar n = 1\n")},
		"a_test.go": {Data: []byte(`package sample
			import "testing"
			func TestPositive(t *testing.T) { if n <= 0 { t.Fail() } }
			func TestBroken(t *testing.T)   { t.Fail() }
			func TestSkipped(t *testing.T)  { t.Skip() }`)},
	}))
	for _, c := range []struct {
		old, new, test string
		killed         bool
		err            string
	}{
		{"1", "0", "TestPositive", true, ""},
		{"1", "2", "TestPositive", false, ""},
		{"1", "+", "TestPositive", false, "did not start"},
		{"7", "0", "TestPositive", false, "occurs 0 times"},
		{"1", "0", "TestBroken", false, "does not pass"},
		{"1", "0", "TestSkipped", false, "does not pass"},
		{"1", "0", "TestMissing", false, "does not pass"},
	} {
		killed, err := r.try(Mutant{File: "a.go", Old: c.old, New: c.new, Test: ". " + c.test})
		require.Equal(t, c.killed, killed, "%+v", c)
		if c.err == "" {
			require.NoError(t, err)
		} else {
			require.ErrorContains(t, err, c.err)
		}
	}
}
