package main

import (
	"testing"

	"github.com/redis/go-redis/v9/logging"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) {
	logging.Disable()
	serveIfWorker()
	goleak.VerifyTestMain(m)
}
