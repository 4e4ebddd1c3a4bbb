package main_test

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/lilith/distlock/bench/internal/contest"
	"github.com/lilith/distlock/bench/internal/server"
)

func TestMain(m *testing.M) {
	server.Relay()
	contest.Caller()
	contest.Quick.NoRecovery = true
	goleak.VerifyTestMain(m)
}
