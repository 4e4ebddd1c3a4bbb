//go:build integration && unix

package docs_test

import (
	"context"
	"errors"
	"net/http"
	"os/signal"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/single"
)

func runUntilAShutdown(addr string, server *http.Server, report, dispatch func(context.Context) error) error {
	client := redis.NewClient(&redis.Options{Addr: addr}) // the same Redis on each machine
	locker, err := single.New(client, distlock.Config{
		KeyPrefix: "myapp:", // the lock "report" is the key "myapp:report" in Redis
	})
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	var jobs sync.WaitGroup
	jobs.Go(func() { everyHour(ctx, locker, report) })
	jobs.Go(func() { campaign(ctx, locker, dispatch) })
	<-ctx.Done()
	drain, cancel := context.WithTimeout(context.Background(), 20*time.Second) // less than your supervisor allows
	defer cancel()
	serverErr := server.Shutdown(drain) // your running http.Server; this lets its handlers finish
	jobs.Wait()
	return errors.Join(serverErr, locker.Close(), client.Close())
}

func TestTheShutdownOfTheGuideLeavesNoLockAndNoFalseSuccess(t *testing.T) {
	server := redistest.Start(t)
	var started sync.WaitGroup
	started.Add(2)
	work := func(ctx context.Context) error {
		started.Done()
		<-ctx.Done()
		return context.Cause(ctx)
	}
	go func() {
		started.Wait()
		_ = syscall.Kill(syscall.Getpid(), syscall.SIGTERM)
	}()
	require.NoError(t, runUntilAShutdown(server.Addr(), &http.Server{ReadHeaderTimeout: time.Second}, work, work))
	require.Zero(t, server.Do("EXISTS", "myapp:report", "myapp:dispatcher"))
}
