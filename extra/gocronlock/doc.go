// Package gocronlock runs the jobs of gocron on one of several instances. It uses distlock for locking.
//
// With [New], each run of a job may take place on a different instance:
//
//	locker, err := single.New(client, distlock.Config{})
//	// …
//	scheduler, err := gocron.NewScheduler(gocron.WithDistributedLocker(gocronlock.New(locker, time.Hour)))
//	// …
//	_, err = scheduler.NewJob(gocron.CronJob("0 * * * *", false), gocron.NewTask(report), gocron.WithName("report"))
//
// Give each job a name, because it is the key of the lock. gocron's default is the name of the function, like
// "main.main.func1", which may refer to a different job after the program changes.
//
// With [NewElector], one instance runs all jobs until that instance stops. A [Config] has options for both. The
// Locker's own RenewEvery applies too. Its grace applies only to the elector, which starts no job in that time: gocron
// cannot stop a job that is running.
//
// # The period
//
// After a run, no instance runs the job again until the period ends. The period starts when gocron
// asks for the lock. Choose the interval of the job.
//
// With gocron.CronJob, an instance whose tick is more than five seconds late, or more than a tenth of the
// period, makes the others skip the next run if it wins the lock. If that can happen, or if the intervals
// vary, as with daylight saving time, choose half of the interval.
//
// If gocron limits the number of concurrent jobs, a job asks for the lock when its turn comes. The
// period must be longer than that wait, or the job can run twice. The period plus the wait must be
// shorter than the interval, or the next run is skipped. So choose half of the interval then.
//
// For jobs with very different intervals, use a locker for each, with
// gocron.WithDistributedJobLocker.
//
// # Runs that fail or are skipped
//
// gocron does not tell a locker how a run ended. So a job counts as done on all instances even if
// it returned an error, panicked, or was skipped by gocron.BeforeJobRunsSkipIfBeforeFuncErrors. To
// let another instance run the job in these cases, disable the locker for the job, and call
// [distlock.Locker.Once] in its task:
//
//	task := gocron.NewTask(func(ctx context.Context) error {
//		_, err := locker.Once(ctx, "report", 30*time.Minute, report)
//		return err
//	})
//	_, err = scheduler.NewJob(gocron.CronJob("0 * * * *", false), task,
//		gocron.WithDisabledDistributedJobLocker(true))
//
// The period is half of the interval, because that of Once counts from the start of the run, which is
// late after a failure. This needs a scheduler without an elector. The context that Once gives to
// report ends when the lease is lost, and carries the fencing token; gocron's own context does neither.
//
// # Limits of the elector
//
// gocron does not tell an elector which job is due, so a new leader cannot know which jobs the
// previous one has run. Use [New] for jobs that cannot tolerate the following:
//
//   - Jobs that are due between two leaders are skipped. The gap is a few round trips after
//     [Elector.Close], and up to Config.TTL after a crash, even if the instance restarts at once.
//     During an outage of Redis, the leader runs jobs until its lease ends, which takes at least
//     about two thirds of Config.TTL, after the grace is subtracted: 16 s by default.
//   - A job can run twice if the leader runs it and stops while the same run is still pending on
//     the next leader. A run can be pending because that instance's clock is behind, or because the
//     job waits for its turn or for the instance's first election.
package gocronlock
