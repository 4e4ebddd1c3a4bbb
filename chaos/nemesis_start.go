package chaos

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/check"
	"github.com/lilith/distlock/internal/chaos/phrase"
	"github.com/lilith/distlock/internal/chaos/wait"
)

// NemesisOptions configures [StartNemesis]. The zero value is ready to use.
type NemesisOptions struct {
	// Seed determines the faults and their order, but not the timing of goroutines. Default: the
	// environment variable DISTLOCK_SEED, or else a random one.
	Seed uint64

	// TTL is that of the program's leases; faults last for up to one and a half times as long.
	// Default: the TTL of the first recorded lease. Set it if the program uses several.
	TTL time.Duration

	// Kinds replaces the default faults, including the outages: see [KindsOf]. Writes are held back only
	// if it has "client-pause". After a fault that breaks a [history.Assumption], the sections of a correct
	// program may overlap.
	//
	// A kind that cannot reach the program is left out, such as "tls" on nodes without TLS, or
	// "client-pause" without a client of [Cluster.Dial]. The log says so at once, and the test fails if no
	// other kind is left. At the end, the log names each kind that no operation has met.
	Kinds []Kind

	delaysWrites bool // It is set before kinds are left out: an outage can stand in for the pause of a client.
}

// StartNemesis injects faults into w, such as a [Cluster], from the first lease that r records
// until the test ends. No node loses data and no clock jumps, so a correct program passes [Verify].
// The program has to expect distlock.ErrUnavailable and distlock.ErrLost. Its calls also wait while
// a node that has restarted delays new locks.
//
// The nemesis repeats a round of seven to ten TTLs, so give the program a short TTL:
//
//  1. All nodes are unreachable for one TTL, if possible just after work has begun. Holders lose
//     their leases.
//  2. Two TTLs follow without faults, in which other clients take over.
//  3. Three TTLs follow with random faults, as from [Plan]: crashes, freezes, delays, partitions,
//     lost replies, LOADING, READONLY and NOSCRIPT. There is no [Failover].
//
// If the program calls [Recorder.Write], a write is held back before and after the third step,
// while its holder is paused for one TTL. To test fencing, let the program run for twenty TTLs.
//
// The test fails if it ends before a client could take over after the first outage, if no fault was
// injected, or if a fault cannot be healed. To test how the program recovers, call stop, which
// heals all faults and ends the nemesis.
func StartNemesis(t testing.TB, w World, r *Recorder, o NemesisOptions) (stop func()) {
	t.Helper()
	if err := o.setDefaults(); err != nil {
		t.Fatal(err)
	}
	t.Logf("chaos: %s", describeSeed(o.Seed))
	r.mu.Lock()
	r.seed = o.Seed
	r.asked = append(r.asked, rowsOf(o.kinds())...)
	r.mu.Unlock()
	if err := o.leaveOut(t, func(row history.Row) string { return whyNotOnNodes(w, row) }); err != nil {
		t.Fatal(err)
		return func() {} // for a TB whose Fatal returns
	}

	ctx, cancel := context.WithCancel(context.Background())
	var n Nemesis
	done := make(chan error, 1)
	go func() { // stop waits for it
		setDefault(&o.TTL, awaitFirstLease(ctx, r)) // By then, the program has called Cluster.Dial.
		if err := o.leaveOut(t, func(row history.Row) string { return whyNotOnClients(w, row) }); err != nil {
			t.Errorf("%v", err)
			done <- nil
			return
		}
		done <- n.runRounds(ctx, w, r, o)
	}()
	stop = sync.OnceFunc(func() {
		cancel()
		err := <-done
		aborted := errors.Is(err, errTooShort) && (t.Failed() || t.Skipped())
		if err != nil && !aborted && !errors.Is(err, errClosed) { // a deferred Close precedes t.Cleanup
			t.Errorf("%v", err)
		}
		if o.Kinds != nil {
			n.logMissed(t, r, rowsOf(o.Kinds))
		}
	})
	t.Cleanup(stop)
	return stop
}

// leaveOut removes the kinds for which whyNot gives a reason, and logs that. It returns the reasons instead if
// no kind is left.
func (o *NemesisOptions) leaveOut(t testing.TB, whyNot func(history.Row) string) error {
	var refusals []string
	for _, row := range rowsOf(o.Kinds) {
		if reason := whyNot(row); reason != "" {
			refusals = append(refusals, fmt.Sprintf("chaos: the fault %v cannot reach this program: %s", row, reason))
		}
	}
	if refusals == nil {
		return nil
	}
	o.Kinds = slices.DeleteFunc(slices.Clone(o.Kinds), func(k Kind) bool { return whyNot(k.Row) != "" })
	if len(o.Kinds) == 0 {
		return errors.New(strings.Join(refusals, "\n"))
	}
	t.Logf("%s", strings.Join(refusals, "\n"))
	return nil
}

// whyNotOnNodes returns why the nodes of w cannot have the faults of a row, or "" if that is not known.
func whyNotOnNodes(w World, row history.Row) string {
	c, isCluster := w.(*Cluster)
	switch {
	case !isCluster:
	case row == history.TLSFailure && c.trusted == nil:
		return "the nodes have no TLS; start them with ClusterOptions.TLS"
	case c.login != nil && (row == history.CrashMemoryLost || row == history.OlderData):
		return "existing servers are never restarted; use Embedded or Processes"
	}
	return ""
}

// whyNotOnClients is whyNotOnNodes for the faults of clients.
func whyNotOnClients(w World, row history.Row) string {
	if row.Traits().OfClient && len(w.Clients()) == 0 {
		return "it acts on the clients of Cluster.Dial, and the program has none"
	}
	return ""
}

// logMissed names the rows that no operation has met, and says why faults were not possible.
func (n *Nemesis) logMissed(t testing.TB, r *Recorder, asked []history.Row) {
	if missed := check.Missed(r.History(), asked); missed != "" {
		t.Logf("chaos: some faults were not tested; %s", missed)
	}
	reasons := n.Unsupported()
	for _, row := range slices.Sorted(maps.Keys(reasons)) {
		t.Logf("chaos: %v was skipped: %s", row, phrase.Printable(reasons[row]))
	}
}

// kinds returns the faults to choose from.
func (o *NemesisOptions) kinds() []Kind {
	if o.Kinds == nil {
		return transientKinds()
	}
	return o.Kinds
}

const seedVariable = "DISTLOCK_SEED"

func describeSeed(seed uint64) string {
	return fmt.Sprintf("seed %d; %s=%[1]d repeats the faults", seed, seedVariable)
}

// randomSeed returns a seed that is not 0, and short enough to type.
func randomSeed() uint64 { return rand.Uint64()>>32 | 1 }

func (o *NemesisOptions) setDefaults() (err error) {
	const minTTL = 10 * time.Millisecond // as in distlock.Config
	if o.TTL != 0 && o.TTL < minTTL {
		return fmt.Errorf("chaos: NemesisOptions.TTL is %v: a lease lasts at least %v", o.TTL, minTTL)
	}
	if text := os.Getenv(seedVariable); o.Seed == 0 && text != "" {
		if o.Seed, err = strconv.ParseUint(text, 10, 64); err != nil {
			return fmt.Errorf("chaos: %s is %q: it must be a positive number", seedVariable, text)
		}
	}
	setDefault(&o.Seed, randomSeed())
	o.delaysWrites = o.Kinds == nil || slices.Contains(rowsOf(o.Kinds), history.ClientPause)
	return nil
}

// Lengths of the parts of a round, in TTLs.
const (
	aimTTLs      = 1 // the outage waits this long for a grant; a leader gets no new lease
	takeOverTTLs = 2
	planTTLs     = 3
)

// runRounds injects the faults that StartNemesis describes until ctx ends.
func (n *Nemesis) runRounds(ctx context.Context, w World, r *Recorder, o NemesisOptions) error {
	seeds := rand.New(rand.NewPCG(o.Seed, 0))
	var outage []Planned
	var takeOver time.Duration
	if o.Kinds == nil {
		takeOver, outage = takeOverTTLs*o.TTL, []Planned{{For: o.TTL, Fault: outageOf(w)}}
	}
	delayWrite := func() error { return nil }
	if o.delaysWrites {
		delayWrite = func() error { return n.delayWrite(ctx, w, r, o.TTL) }
	}
	for round := 0; ctx.Err() == nil; round++ {
		awaitSection(ctx, r, o.TTL/4)
		outageEnd := r.Now() + o.TTL
		if err := n.Run(ctx, outage, w, r); err != nil {
			return err
		}
		if !wait.For(ctx, takeOver) && round == 0 && outage != nil && !leasedAgain(r.History(), outageEnd) {
			return fmt.Errorf("%w: no client had taken over after its first outage; "+
				"run it for ten TTLs, or shorten the TTL of %v", errTooShort, o.TTL)
		}
		randomFaults := func() error { return n.Run(ctx, o.plan(seeds.Uint64(), w), w, r) }
		for _, step := range []func() error{delayWrite, randomFaults, delayWrite} {
			if err := step(); err != nil {
				return err
			}
		}
		if err := n.checkSupport(o.Kinds); err != nil {
			return err
		}
		granted, _ := r.nextLease()
		select {
		case <-granted:
		case <-time.After(aimTTLs * o.TTL):
		case <-ctx.Done():
		}
	}
	if n.Injected() == 0 {
		return fmt.Errorf("%w: no fault was injected (%d skipped); run it for ten TTLs after its first lease", errTooShort, n.Skipped())
	}
	return nil
}

// plan draws the random faults of a round.
func (o *NemesisOptions) plan(seed uint64, w World) []Planned {
	clients := w.Clients()
	plan := Plan(seed, o.kinds(), len(w.Nodes()), len(clients), o.TTL, planTTLs*o.TTL)
	for i, p := range plan {
		kill, isKill := p.Fault.(Kill)
		if !isKill || kill.Client >= len(clients) {
			continue
		}
		// The Locker of such a client lives on, and must not come back before its leases have expired.
		if _, isDialed := clients[kill.Client].(*dialedClient); isDialed {
			plan[i].For = max(p.For, o.TTL)
		}
	}
	return plan
}

// checkSupport returns an error if the world has refused each of the kinds, so that no longer test would help.
func (n *Nemesis) checkSupport(kinds []Kind) error {
	reasons := n.Unsupported()
	var refusals []error
	for _, row := range rowsOf(kinds) {
		if n.Injected() > 0 || reasons[row] == "" {
			return nil
		}
		refusals = append(refusals, fmt.Errorf("chaos: the fault %v cannot reach this program: %s", row, phrase.Printable(reasons[row])))
	}
	return errors.Join(refusals...)
}

var errTooShort = errors.New("chaos: the test was too short")

// awaitFirstLease returns the TTL of the first lease that r records, or 0 if ctx ends before.
func awaitFirstLease(ctx context.Context, r *Recorder) time.Duration {
	for {
		granted, ttl := r.nextLease()
		if ttl > 0 {
			return ttl
		}
		select {
		case <-granted:
		case <-ctx.Done():
			return 0
		}
	}
}

// awaitSection waits up to d for an open section. Work may not begin with the grant: Once makes
// another request first.
func awaitSection(ctx context.Context, r *Recorder, d time.Duration) {
	const polls = 25
	for range polls {
		if r.inSection() || !wait.For(ctx, d/polls) {
			return
		}
	}
}

// leasedAgain reports whether a key was acquired both before and after the given time.
func leasedAgain(h *history.History, at time.Duration) bool {
	before := make(map[string]bool)
	for i := range h.Ops {
		switch o := &h.Ops[i]; {
		case o.Kind != history.OpAcquire || o.Outcome != history.Done:
		case o.End < at:
			before[o.Key] = true
		case before[o.Key]:
			return true
		}
	}
	return false
}

// transientKinds returns the faults that every program has to survive. They change no key, and cause
// no permanent error.
func transientKinds() []Kind {
	return slices.DeleteFunc(Kinds(), func(k Kind) bool { return !k.Row.Traits().Transient })
}
