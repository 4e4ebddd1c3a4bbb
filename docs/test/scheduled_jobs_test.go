package docs_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/extra/gocronlock"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/memory"
)

func reportOnce(ctx context.Context, locker *distlock.Locker, report func(context.Context) error) (bool, error) {
	ran, err := locker.Once(ctx, "report", 30*time.Minute, func(ctx context.Context) error {
		return report(ctx) // must stop when this ctx ends
	}, distlock.WithWait(20*time.Minute)) // without this limit, calls pile up while Redis is down
	return ran, err
}

func TestTheReportIsWrittenOnce(t *testing.T) {
	servers, _ := redistest.Minis(t, 1)
	locker, client, err := newSingle(servers[0].Addr(), "")
	require.NoError(t, err)
	defer client.Close()
	defer locker.Close()
	for _, want := range []bool{true, false} {
		ran, err := reportOnce(t.Context(), locker, func(context.Context) error {
			require.True(t, servers[0].Exists("myapp:report"))
			return nil
		})
		require.NoError(t, err)
		require.Equal(t, want, ran)
	}
}

func schedulerOf(locker *distlock.Locker, report func()) (gocron.Scheduler, error) {
	scheduler, err := gocron.NewScheduler(gocron.WithDistributedLocker(gocronlock.New(locker, 30*time.Minute)))
	if err != nil {
		return nil, err
	}
	_, err = scheduler.NewJob(gocron.CronJob("0 * * * *", false), gocron.NewTask(report), gocron.WithName("sales"))
	return scheduler, err
}

func TestOneOfSeveralSchedulersWritesTheReport(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var server memory.Server
		var reports atomic.Int32
		for range 3 {
			locker, err := server.Locker(distlock.Config{})
			require.NoError(t, err)
			scheduler, err := schedulerOf(locker, func() { reports.Add(1) })
			require.NoError(t, err)
			scheduler.Start()
			defer func() { require.NoError(t, scheduler.Shutdown()) }()
		}
		time.Sleep(150 * time.Minute)
		require.EqualValues(t, 2, reports.Load())
	})
}
