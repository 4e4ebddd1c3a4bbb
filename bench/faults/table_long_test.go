//go:build integration && long && unix

package main

import (
	"os"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/test/tier"
)

func TestTheTableOfTheManualIsWhatTheLibrariesDo(t *testing.T) {
	tier.RequireRedis(t)
	measured, err := measure(t.Context(), faults, columns)
	require.NoError(t, err)
	t.Log("\n", measured)

	page, err := os.ReadFile("../../docs/comparison.md")
	require.NoError(t, err)
	printed := regexp.MustCompile(`(?m)^\| fault \|.*\n(\|.*\n)+`).Find(page)
	require.Equal(t, withoutNoise(string(printed)), withoutNoise(measured.String()))
}
