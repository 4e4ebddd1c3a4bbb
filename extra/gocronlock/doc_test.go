package gocronlock_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/extra/gocronlock"
	"github.com/lilith/distlock/internal/memstore"
	"github.com/lilith/distlock/internal/test/tier"
)

// successes starts a job on three instances, one after the other, and counts the successful runs.
// The first instance has the fault. With once, the job is the one in the package documentation.
func successes(t *testing.T, fault string, once bool) int {
	t.Helper()
	var server memstore.Server
	var count atomic.Int32
	for _, fault := range []string{fault, "", ""} {
		locker := lockerOn(t, server.Store())
		report := func(context.Context) error {
			switch fault {
			case "error":
				return errors.New("failed")
			case "panic":
				panic("failed")
			}
			count.Add(1)
			return nil
		}
		task := gocron.NewTask(report)
		if once {
			task = gocron.NewTask(func(ctx context.Context) error {
				_, err := locker.Once(ctx, "report", 30*time.Minute, report)
				return err
			})
		}
		s, err := gocron.NewScheduler(gocron.WithDistributedLocker(gocronlock.New(locker, 30*time.Minute)))
		require.NoError(t, err)
		_, err = s.NewJob(gocron.OneTimeJob(gocron.OneTimeJobStartImmediately()), task, gocron.WithName("report"),
			gocron.WithDisabledDistributedJobLocker(once), gocron.WithEventListeners(
				gocron.AfterJobRunsWithPanic(func(uuid.UUID, string, any) {}),
				gocron.BeforeJobRunsSkipIfBeforeFuncErrors(func(uuid.UUID, string) error {
					if fault == "skip" {
						return errors.New("not on this instance")
					}
					return nil
				})))
		require.NoError(t, err)
		s.Start()
		time.Sleep(time.Second)
		require.NoError(t, s.Shutdown())
	}
	return int(count.Load())
}

func TestAnUnsuccessfulRunCountsAsDoneUnlessTheTaskCallsOnce(t *testing.T) {
	for _, fault := range []string{"skip", "error", "panic"} {
		t.Run(fault, func(t *testing.T) {
			tier.Seeded(t, func(t *testing.T) {
				require.Zero(t, successes(t, fault, false))
				require.Equal(t, 1, successes(t, fault, true))
			})
		})
	}
}

func TestJobsThatStartImmediatelyNeedAPeriodNearTheInterval(t *testing.T) {
	for period, want := range map[time.Duration]int32{30 * time.Minute: 9, 55 * time.Minute: 6} {
		tier.Seeded(t, func(t *testing.T) {
			var server memstore.Server
			var runs atomic.Int32
			end := time.After(6*time.Hour - time.Minute)
			for range 3 {
				s, err := gocron.NewScheduler(gocron.WithDistributedLocker(newLocker(t, &server, period)))
				require.NoError(t, err)
				_, err = s.NewJob(gocron.DurationJob(time.Hour), gocron.NewTask(func() { runs.Add(1) }),
					gocron.WithName("job"), gocron.WithStartAt(gocron.WithStartImmediately()))
				require.NoError(t, err)
				s.Start()
				defer func() { require.NoError(t, s.Shutdown()) }()
				time.Sleep(20 * time.Minute)
			}
			<-end
			require.Equal(t, want, runs.Load())
		})
	}
}
