package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"sync/atomic"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/cmd/distlock/internal/connect"
	"github.com/lilith/distlock/cmd/distlock/internal/exit"
	"github.com/lilith/distlock/cmd/distlock/internal/output"
	"github.com/lilith/distlock/cmd/distlock/internal/probes"
	"github.com/lilith/distlock/cmd/distlock/internal/supervise"
	"github.com/lilith/distlock/internal/health"
	"github.com/lilith/distlock/internal/private"
)

// A job is a command to run under a lock.
type job struct {
	*connect.Target
	wait, grace  time.Duration
	waitSet      bool          // --wait was given
	renewEvery   time.Duration // 0 without --renew-every
	timeout      time.Duration // 0 without --timeout
	once         time.Duration // the period; 0 without --once
	keep         bool          // keep the key if the command succeeds
	permits      int           // 1 without --permits
	shared       bool
	command      *exec.Cmd
	stderr       io.Writer
	lossReported bool // the loss of the lease was reported
	heldCode     int
	heldCodeSet  bool // --held-code was given, so the command's exit code must differ from it
	quiet        bool
	verbose      bool
	listen       string // "" without --listen
	probes       *probes.Handler

	guardPrefixSet bool // --guard-prefix was given

	// The rest is set by run.
	say         func(text string)
	conn        *connect.Conn
	sawLongKey  atomic.Bool  // a server had the key for clearly longer than --once
	outer       []outerLease // those that may still be held
	gaveUp      error        // why a hook has ended the wait, or nil
	releaseErr  error        // of the latest release, which Once does not return
	stopWaiting context.CancelFunc

	innerSkipped bool // a run inside the command has skipped its work: see skipFileEnv
	isCompleted  bool // the key has refused this run because its job has succeeded, which is no such skip
}

// run acquires the lock, runs the command, and releases the lock. Its error has the exit code of
// distlock.
func (j *job) run(ctx context.Context) error {
	var flush func()
	j.say, flush = output.InBackground(j.stderr)
	defer flush() // may block, so it runs when the lock is released and signals work again
	signals, stop := supervise.CatchSignals()
	defer stop() // no signal may end distlock before the release
	stopProbes, err := j.serveProbes()
	if err != nil {
		return err
	}
	defer stopProbes()
	j.Config.Trace = j.trace()
	j.FollowFiles(j.say)
	conn, err := j.Open()
	if err != nil {
		return err
	}
	defer conn.Close()
	j.conn, j.outer = conn, outerLeases(j.Key, j.permits)
	if j.once > 0 {
		return j.runOnce(ctx, conn.Locker, signals)
	}
	handle, err := j.acquire(ctx, conn.Locker, signals)
	if err != nil {
		return j.refused(err)
	}
	ended := j.hold(handle, signals)
	if j.keep && j.isDone(ended) {
		return j.keepLock(ctx, handle, ended)
	}
	return j.release(ctx, handle, ended)
}

// keepLock extends the lock for --keep and returns the result of distlock. A lease that expires
// while the servers do not answer this extension has still covered the whole command.
func (j *job) keepLock(ctx context.Context, handle *distlock.Handle, ended error) error {
	wasHeld := handle.IsHeld()
	err := handle.Extend(ctx, 0)
	if !wasHeld || errors.Is(err, distlock.ErrLost) && !supervise.HasExpired(handle) {
		return j.release(ctx, handle, ended)
	}
	if err != nil {
		j.say(output.Error(cmp.Or(handle.Err(), err)) + "\nthe lock may be free before its TTL is over")
	}
	return ended
}

// giveUp ends the wait for the lock, and makes err the result of distlock. It is for the hooks of Trace.Attempt.
func (j *job) giveUp(err error) {
	j.gaveUp = err
	j.stopWaiting()
}

// refused returns the result of a run that has not started its command. If another owner holds the key, its exit code is
// --held-code.
func (j *job) refused(err error) error {
	if j.gaveUp != nil {
		return j.gaveUp
	}
	var e *exit.Error
	if !errors.As(err, &e) || e.Code != exit.Held {
		return err
	}
	held := &exit.Error{Code: j.heldCode, Text: e.Text}
	if j.quiet {
		held.Text = ""
	}
	if held.Code == 0 && !j.isCompleted {
		return reportSkip(held)
	}
	return held
}

// replaceHeldCode changes the command's exit code if it equals --held-code.
func (j *job) replaceHeldCode(ended error) error {
	var e *exit.Error
	if !j.heldCodeSet || j.heldCode == 0 || !errors.As(ended, &e) || e.Code != j.heldCode {
		return ended
	}
	return exit.Errorf(exit.False,
		"the program ended with code %d, which is that of --held-code; the exit code is 1 instead", e.Code)
}

// succeeded reports whether the command returned 0.
func succeeded(ended error) bool {
	var e *exit.Error
	return errors.As(ended, &e) && e.Code == 0
}

// acquire makes one attempt, or waits for --wait. A signal ends it, even if the lock is granted at
// the same time.
func (j *job) acquire(ctx context.Context, locker *distlock.Locker, signals <-chan os.Signal) (*distlock.Handle, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	j.stopWaiting = cancel
	stopSignals := supervise.UntilSignal(signals, cancel)
	mode := distlock.WithPermits(j.permits)
	if j.shared {
		mode = distlock.WithShared()
	}
	opts := append(j.options(ctx), mode)
	var handle *distlock.Handle
	var err error
	switch {
	case j.wait > 0:
		handle, err = locker.Acquire(ctx, j.Key, append(opts, distlock.WithWait(j.wait))...)
	case j.keep: // retry, because simultaneous requests can split the votes of a quorum
		handle, err = locker.Acquire(ctx, j.Key, opts...)
	default:
		handle, err = locker.TryAcquire(ctx, j.Key, opts...)
	}
	signaled := stopSignals()
	switch {
	case signaled == nil:
		return handle, j.acquireError(err)
	case handle != nil:
		return nil, j.release(ctx, handle, signaled)
	default:
		return nil, signaled
	}
}

// options returns those that each kind of acquisition has.
func (j *job) options(ctx context.Context) []distlock.Option {
	return []distlock.Option{
		distlock.WithRenewEvery(j.renewEvery),
		// End a lease that cannot be renewed early enough for the command to stop before another owner starts.
		distlock.WithGrace(min(j.grace, supervise.SafeGrace(j.Config.TTL))),
		private.AsOption[distlock.Option](private.Call{
			SkipsIfHeld:    true, // the exit code for a held key must mean another owner
			HasOuterReader: j.shared && j.isNested(ctx),
			WaitOver:       waitOver(j.wait),
		}),
	}
}

// waitOver is the part of an acquisition's error that says that --wait has ended the call.
type waitOver time.Duration

func (w waitOver) Error() string { return fmt.Sprintf("--wait %v is over", time.Duration(w)) }
func (waitOver) Unwrap() error   { return context.DeadlineExceeded }

// acquireError is [exit.FromLock], with advice.
func (j *job) acquireError(err error) error {
	j.isCompleted = errors.Is(err, distlock.ErrCompleted)
	failure := exit.FromLock(err)
	if e, ok := errors.AsType[*exit.Error](failure); ok {
		e.Text += j.adviceFor(err)
	}
	return failure
}

// hold runs the command until it ends or the lease is lost.
func (j *job) hold(handle *distlock.Handle, signals <-chan os.Signal) (ended error) {
	j.command.Env = append(j.environment(), leasesEnv+"="+leasesWith(handle))
	held, cancel := handle.Context(context.Background()) // A probe must not delay the grace after a lost lease.
	defer cancel()
	s := supervise.Supervisor{
		Signals: signals, Grace: j.grace, TTL: j.Config.TTL, Timeout: j.timeout, Say: j.say, NoFencing: j.Config.NoFencing,
		LongerTTL: j.longerTTLNote(), HasFailed: func() bool { return j.probes.HasFailed(held) },
	}
	defer j.probes.NoteStart(handle)()
	hasSkipped := func() bool { return false }
	if j.once > 0 || j.keep {
		hasSkipped = j.watchForSkips()
	}
	j.lossReported, ended = s.Run(j.command, handle)
	j.innerSkipped = hasSkipped()
	if j.innerSkipped && succeeded(ended) {
		if j.explains() {
			j.say("this run does not count as a success, because a distlock run inside it has found its key held")
		}
		return reportSkip(ended)
	}
	return j.replaceHeldCode(ended)
}

// environment returns the variables that the command inherits. Programs print their environment in crash reports and
// logs, so only a command that is distlock itself gets the passwords of Redis.
func (j *job) environment() []string {
	self, _ := os.Executable()
	own, _ := os.Stat(self)
	if program, _ := os.Stat(j.command.Path); os.SameFile(own, program) { // false if either is unknown
		return os.Environ()
	}
	return connect.WithoutSecrets(os.Environ())
}

// release releases the lock and returns the result of distlock.
func (j *job) release(ctx context.Context, handle *distlock.Handle, ended error) error {
	return j.released(handle.Release(ctx), ended)
}

// released returns the result of distlock. That is ended, the result of the command, unless err
// says that the lease was lost.
func (j *job) released(err, ended error) error {
	var lost *distlock.InvalidLockError
	var failed *distlock.OperationError
	switch {
	case errors.As(err, &lost) && j.lossReported:
		// A lease can expire before its renewal has timed out. Only the release then names the servers.
		silent := slices.DeleteFunc(slices.Clone(lost.Votes), func(v distlock.Vote) bool {
			return v.Outcome != distlock.Unreachable || errors.Is(v.Err, health.ErrNotAwaited)
		})
		if len(silent) > 0 {
			return exit.Errorf(exit.Lost, "the release has failed on these servers:%s", output.FailedVotes(silent))
		}
		return &exit.Error{Code: exit.Lost}
	case errors.As(err, &lost):
		return exit.Errorf(exit.Lost, "the lease was lost before the program ended: %s", output.Error(lost))
	case errors.As(err, &failed):
		j.say(fmt.Sprintf("%s\nthe lock is free when its lease expires, within %v", output.Error(failed), j.Config.TTL))
	}
	return ended
}
