package chaos

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/chaos/report"
	"github.com/lilith/distlock/internal/advice/wording"
	"github.com/lilith/distlock/internal/chaos/check"
	"github.com/lilith/distlock/internal/chaos/client"
	"github.com/lilith/distlock/internal/chaos/stall"
	"github.com/lilith/distlock/internal/chaos/wait"
)

// Run tests the library with the settings of o, as the command "distlock chaos" does. It first
// plays the [Scenarios]. Then it injects random faults while clients compete for locks, heals the
// faults, lets the clients continue for a few seconds, and checks the history.
//
// A violation is not an error: see [report.Report.Conclusion]. Run returns an error if the run
// could not be started or completed, and the report may then be nil. If ctx is cancelled, Run heals
// the faults, stops the clients and reports what it has recorded, with Report.Stopped set.
//
// A run takes Options.Duration plus about fifteen TTLs and fifteen seconds. It also waits for the
// RestartGuard of new nodes. If the clients have got too few leases during the faults, as on a busy
// machine, the faults go on for up to another Duration.
//
// Unless o names nodes, scenarios or faults, Run tests four deployments. The report is that of a
// quorum of five, and its scenario "failover" tests a master with a replica. Report.Others has one
// Redis and a quorum of four.
//
// On existing servers, Run first calls Locker.Check: see Report.Findings. If no lock can be
// acquired on them, or a permission is missing, it injects no fault, and returns an error and an
// inconclusive report.
//
// Memory does not grow with the duration, except for about 200 bytes for each fault. Every two
// minutes the clients switch to new keys. The operations on the old keys are then checked and
// dropped, except those near a violation. In such a run, Report.History has the operations of at
// most the last three minutes, and the percentiles of Report.Latency are means over the parts. With
// a TTL above two seconds, the parts last 60 TTLs.
func Run(ctx context.Context, o Options) (*report.Report, error) {
	all, err := deploymentsOf(o)
	if err != nil {
		return nil, err
	}
	first := all[0]
	defer runtime.KeepAlive(first.o.ballast())
	if first.o.hasServers() {
		if first.checked, err = first.o.checkServers(ctx, first.cfg); err != nil {
			return first.earlyReport(stopReason(first.checked.findings, err)), err
		}
	}
	violations, err := playScenarios(ctx, all)
	switch {
	case err != nil:
		first.report = first.earlyReport(err.Error())
	case len(o.Scenarios) > 0 || !o.NoScenarios && ctx.Err() != nil:
		for _, d := range all {
			d.report = d.earlyReport(interruption(ctx))
		}
	default:
		errs := make([]error, len(all))
		var running sync.WaitGroup
		for i, d := range all {
			running.Go(func() { d.report, errs[i] = d.runRandomFaults(ctx, violations) })
		}
		running.Wait()
		err = errors.Join(errs...)
	}
	return combine(all), err
}

// interruption returns Report.Stopped for a run whose context has ended, or "".
func interruption(ctx context.Context) string {
	if ctx.Err() == nil {
		return ""
	}
	return "interrupted: " + context.Cause(ctx).Error()
}

// runRandomFaults is the part of a run after its scenarios, which have found the given number of violations.
func (d *deployment) runRandomFaults(ctx context.Context, violations int) (*report.Report, error) {
	r, err := newRun(d.o, d.cfg)
	if err != nil {
		return nil, err
	}
	r.checked, r.earlier = d.checked, violations
	r.observe("starting", 0)
	stopped, err := r.runFaults(ctx)
	err = errors.Join(err, r.stopClients(ctx, stopped))
	if stopped == "" && err != nil {
		stopped = err.Error() // the last checks have no data
	}
	for _, c := range r.world.clients {
		err = errors.Join(err, c.Close())
	}
	err = errors.Join(err, r.world.deleteKeys(ctx))
	r.stalls.Stop()
	r.observe("checking", 0)
	report := r.report(stopped)
	err = errors.Join(err, r.world.Close())
	r.observe("done", 0)
	return report, err
}

// A run is the random faults on one deployment.
type run struct {
	o       Options
	began   time.Time
	world   *runWorld
	shared  *client.Shared
	nemesis Nemesis
	archive archive
	before  map[string]int // connections to each node before the clients start
	version map[string]string
	live    liveCheck
	stalls  *stall.Meter
	checked serverCheck
	earlier int // violations that the scenarios have found
	gaps    leaseGaps
	auditor auditor

	rotation keyRotation
	overtime time.Duration // how long faults went on after the planned ones

	recorder    *Recorder
	lastFailure atomic.Pointer[error] // see lastError; client processes do not set it
}

// runs counts the runs of this process. The number labels a run's goroutines.
var runs atomic.Int64

func newRun(o Options, lockerConfig distlock.Config) (*run, error) {
	c, err := o.cluster(o.prefix(), true)
	if err != nil {
		return nil, err
	}
	recorder := NewRecorder()
	shared := &client.Shared{Config: o.workload(lockerConfig), Recorder: recorder, Label: strconv.FormatInt(runs.Add(1), 10)}
	r := &run{
		o: o, began: time.Now(), shared: shared, recorder: recorder,
		world:   &runWorld{Cluster: c, prefix: o.prefix(), clients: newClients(&o, c, shared)},
		auditor: auditor{cluster: c, recorder: recorder, cfg: lockerConfig},
		archive: archive{limits: o.limits(lockerConfig)},
	}
	shared.Config.OnError = func(err error) { r.lastFailure.Store(&err) }
	shared.Resources.Auditor, shared.ClocksDiffer = r.auditor.audit, o.clocksDiffer
	shared.OnVote = func(v history.Vote) {
		v.Node = c.nodeBehind(v.Node)
		recorder.vote(v)
	}
	r.version = r.versions()
	r.stalls = stall.Start()
	return r, nil
}

// runFaults starts the clients, injects the planned faults, and waits until the clients have made
// progress after the last one. stopped says why it ended early, if it did.
func (r *run) runFaults(ctx context.Context) (stopped string, err error) {
	if r.before, err = r.world.Connections(ctx); err != nil {
		return err.Error(), err
	}
	if err := r.startClients(ctx); err != nil {
		return err.Error(), err
	}
	if !r.warmUp(ctx) && r.o.hasServers() && ctx.Err() == nil && r.slack() == check.UsualSlack {
		err := fmt.Errorf("chaos: no lock was acquired within %v, without a fault: %s",
			r.archive.limits.LiveWithin, r.lastError(wording.Of(r.o.wordsOfCommand)))
		return err.Error(), err
	}
	r.gaps.leases = r.acquired()
	defer r.letClocksDrift()()
	if err = r.injectFaults(ctx); err == nil {
		r.awaitProgress(ctx)
		err = r.pingServers(ctx)
	}
	if err != nil {
		return err.Error(), err
	}
	return interruption(ctx), nil
}

// letClocksDrift makes the clocks of the run's own nodes fast by nearly as much as Config.DriftFactor allows,
// the first one least. That is no fault, and excuses nothing.
func (r *run) letClocksDrift() (stop func()) {
	const ofJobs = 0.01 // the drift that the checks of Once allow
	most := 0.9 * min(r.shared.Config.Locker.DriftFactor, ofJobs)
	nodes := r.world.nodes
	if r.o.hasServers() {
		nodes = nil // each adjustment would scan their keys
	}
	for i, n := range nodes {
		n.rate.drift(1 + most*float64(i+1)/float64(len(nodes)))
	}
	return func() {
		for _, n := range nodes {
			n.rate.drift(0)
		}
	}
}

// warmUp waits for the first lease, and reports whether it came. With a restart guard, new nodes do
// not vote at first.
func (r *run) warmUp(ctx context.Context) bool {
	deadline := r.recorder.Now() + r.archive.limits.LiveWithin
	for ctx.Err() == nil && r.recorder.Now() < deadline {
		if len(r.acquiredSince(0)) > 0 {
			return true
		}
		r.observe("starting", 0)
		wait.For(ctx, observeEvery/4)
	}
	return false
}

// acquiredSince returns the keys that were acquired after the given time, or whose job was done.
func (r *run) acquiredSince(since time.Duration) map[string]bool {
	keys := make(map[string]bool)
	r.recorder.Amend(func(h *history.History) {
		for i := range h.Ops {
			if o := &h.Ops[i]; (o.Kind == history.OpAcquire || o.Kind == history.OpOnce) && o.Outcome == history.Done && o.End >= since {
				keys[o.Key] = true
			}
		}
	})
	return keys
}

// injectFaults injects faults for Options.Duration. If the clients have got too few leases meanwhile, as on a
// busy machine, it goes on with short plans for about another Options.Duration at most.
func (r *run) injectFaults(ctx context.Context) error {
	const extraTTLs = 5 // the length of a further plan
	err := r.runPlan(ctx, r.o.Seed, r.o.Duration)
	seeds, began := rand.New(rand.NewPCG(r.o.Seed, 0)), r.recorder.Now()
	for left := r.o.Duration; left > 0 && err == nil && ctx.Err() == nil && r.lacksLeases(); {
		length := min(left, extraTTLs*r.o.TTL)
		err = r.runPlan(ctx, seeds.Uint64(), length)
		r.overtime = r.recorder.Now() - began
		left = min(left-length, r.o.Duration-r.overtime) // a plan may take more or less time than its length
	}
	return err
}

// lacksLeases reports whether the run has had faults, but too few leases during them to be conclusive.
func (r *run) lacksLeases() bool {
	leases := r.archive.counts[check.FaultLeases]
	r.recorder.Amend(func(h *history.History) { leases += check.LeasesDuringFaults(h) })
	return r.nemesis.Injected() > 0 && leases < r.o.wantedLeases()
}

// runPlan injects and heals the faults of one plan. Meanwhile it reports progress and rotates keys.
func (r *run) runPlan(ctx context.Context, seed uint64, length time.Duration) error {
	plan := lightPace.plan(seed, r.o.kinds(), r.o.Nodes, r.o.Clients, r.o.TTL, length)
	done := make(chan error, 1)
	go func() { done <- r.nemesis.Run(ctx, plan, r.world, r.recorder) }() // the loop waits for it
	tick := time.NewTicker(observeEvery)
	defer tick.Stop()
	for {
		select {
		case err := <-done:
			return err
		case <-tick.C:
			r.observe("faults", r.violations())
			r.gaps.sample(r.acquired(), observeEvery)
			r.rotation.rotate(r)
		}
	}
}

// observeEvery is the interval between calls of Options.Observe.
const observeEvery = 200 * time.Millisecond

// awaitProgress waits until each key has been acquired after the last fault was healed, or until
// LiveWithin has passed. If threads run so late that healthy nodes may miss their timeouts, it
// extends LiveWithin, usually up to maxSettleTime.
func (r *run) awaitProgress(ctx context.Context) {
	recorder, limits := r.recorder, &r.archive.limits
	r.stalls.Reset() // the faults themselves keep a machine busy
	longest := max(limits.LiveWithin+check.UsualSlack, maxSettleTime)
	var healed time.Duration
	recorder.Amend(func(h *history.History) { healed = h.Healed })
	for ctx.Err() == nil {
		r.observe("settling", r.violations())
		acquired := r.acquiredSince(healed)
		live := !slices.ContainsFunc(r.shared.Keys().Names(), func(key string) bool { return !acquired[key] })
		since := recorder.Now() - healed // read last, so that LiveWithin covers what was acquired
		if r.delayed() {
			limits.LiveWithin = max(limits.LiveWithin, since)
		}
		switch {
		case live && since >= r.o.TTL*2:
			return
		case live:
		case since > longest && r.slack() > check.UsualSlack:
			limits.LiveWithin = 0 // no verdict
			return
		case since > min(limits.LiveWithin+check.UsualSlack, longest):
			return
		}
		wait.For(ctx, observeEvery)
	}
}

// maxSettleTime bounds how long a run waits for progress. On an overloaded machine, a lack of it is
// then no violation.
const maxSettleTime = time.Minute

// stopClients stops the clients and records what they left behind: keys that have not expired,
// goroutines and connections. A run that was stopped early skips the records.
func (r *run) stopClients(ctx context.Context, stopped string) error {
	err := r.world.stopAll()
	ctx = context.WithoutCancel(ctx)
	r.observe("settling", r.violations())
	r.recorder.Amend(func(h *history.History) { h.Erased = r.shared.Resources.Erased() })
	if stopped != "" || err != nil {
		return err
	}
	undeleted, err := r.undeleted(ctx)
	if err != nil {
		return err
	}
	sightings, err := r.awaitExpiry(ctx)
	if err != nil {
		return err
	}
	leakCounts, err := r.leakCounts(ctx)
	r.recorder.Amend(func(h *history.History) {
		h.Sightings, h.Levels = append(undeleted, sightings...), leakCounts
		if len(sightings) > 0 {
			h.Settled = sightings[0].At
		}
	})
	return err
}
