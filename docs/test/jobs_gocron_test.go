package docs_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/extra/gocronlock"
	"github.com/lilith/distlock/memory"
)

func schedulerOf(locker *distlock.Locker, report func()) (gocron.Scheduler, error) {
	scheduler, err := gocron.NewScheduler(gocron.WithDistributedLocker(gocronlock.New(locker, time.Hour)))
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
