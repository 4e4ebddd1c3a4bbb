// Package gocronlock runs each job of gocron on only one of several instances. It uses distlock for
// locking.
//
// With [New], each run of a job may take place on a different instance:
//
//	locker, err := single.New(client, distlock.Config{})
//	// …
//	scheduler, err := gocron.NewScheduler(gocron.WithDistributedLocker(gocronlock.New(locker, time.Hour)))
//	// …
//	_, err = scheduler.NewJob(gocron.CronJob("0 * * * *", false), gocron.NewTask(report), gocron.WithName("report"))
//
// Give each job a name, because the name is the key of the lock. gocron's default is the name of
// the function, like "main.main.func1", which may refer to a different job after the program
// changes.
//
// Unlike with [distlock.Locker.Once], a failed job counts as done, and a run is skipped if Redis is
// down for a whole period.
//
// With [NewElector], one instance runs all jobs until that instance stops. A [Config] has options
// for both ways, and the Locker's own RenewEvery applies too. The Locker's grace period applies
// only to the elector, which starts no job in that time. gocron cannot stop a job that is running.
//
// This package is a module of its own. Add it with "go get
// github.com/lilith/distlock/extra/gocronlock", and run "go mod tidy" once your program imports it.
//
// # The period
//
// The period is the second argument of New. After a run, no instance runs the job again until the
// period ends. The period starts when gocron asks for the lock. Normally, choose the interval of
// the job. Choose half of the interval in these cases:
//
//   - With gocron.CronJob, an instance's tick can be late by more than five seconds, or by more
//     than a tenth of the period. If that instance wins the lock, the others skip the next run.
//   - The intervals vary, as with daylight saving time.
//   - gocron limits the number of concurrent jobs, so a job asks for the lock only when its turn
//     comes. The period must be longer than that wait, or the job can run twice. The period plus
//     the wait must be shorter than the interval, or the next run is skipped.
//
// For jobs with very different intervals, give each its own locker, with
// gocron.WithDistributedJobLocker.
//
// # Runs that fail or are skipped
//
// gocron does not tell a locker how a run has ended. So a job counts as done on all instances even
// if it has returned an error, has panicked, or was skipped by
// gocron.BeforeJobRunsSkipIfBeforeFuncErrors. To let another instance run the job in these cases,
// disable the locker for the job, and call [distlock.Locker.Once] in its task:
//
//	task := gocron.NewTask(func(ctx context.Context) error {
//		_, err := locker.Once(ctx, "report", 30*time.Minute, report)
//		return err
//	})
//	_, err = scheduler.NewJob(gocron.CronJob("0 * * * *", false), task,
//		gocron.WithDisabledDistributedJobLocker(true))
//
// This needs a scheduler without an elector. The period here is half of the interval, because the
// period of Once counts from the start of the run, which is late after a failure. The context that
// Once gives to report is cancelled when the lease is lost, and carries the fencing token. gocron's
// own context does neither.
//
// # Limits of the elector
//
// gocron does not tell an elector which job is due, so a new leader cannot know which jobs the
// previous one has run. Use [New] for jobs that cannot tolerate the following:
//
//   - Jobs that are due between two leaders are skipped. The gap is a few round trips after
//     [Elector.Close], and up to the Locker's TTL after a crash, even if the instance restarts at
//     once. During an outage of Redis, the leader runs jobs until its lease ends, which takes at
//     least about 16 s with the default TTL. In general, that is two thirds of what the grace
//     period leaves of the TTL.
//   - A job can run twice if the leader runs it and stops while the same run is still pending on
//     the next leader. A run can be pending because that instance's clock is behind, or because the
//     job waits for its turn or for the instance's first election.
package gocronlock
