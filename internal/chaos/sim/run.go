package sim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"

	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/invariant"
	"github.com/lilith/distlock/internal/chaos/workload"
)

// A Result is the result of one run.
type Result struct {
	Config  Config
	History *history.History
	Verdict history.Verdict
	Virtual time.Duration // virtual duration of the run

	HandOvers int // hand-over requests that nodes executed
	Told      int // release notifications that nodes sent to clients in other processes
}

// OK reports whether the run had no violations.
func (r *Result) OK() bool { return len(r.Verdict.Violations) == 0 }

// A run is one simulation: its nodes, its clients and the network. It implements [chaos.World].
type run struct {
	config    Config
	tokens    *source
	net       *network
	nodes     []*node
	recorder  *chaos.Recorder
	keys      workload.Keys
	resources workload.Resources
	closed    chan struct{}
	suspends  []suspension

	mu            sync.Mutex
	clients       []*client
	killed        []*client
	pooledClients int // how many sets of the pool are in use
}

// runMu allows one simulation at a time, because uuid's source of randomness and the clock belong
// to the process. It also guards pool.
var runMu sync.Mutex

// Run runs c in a synctest bubble and checks its history. Violations are in the Result; the error
// is not nil if the run could not be made.
func Run(t *testing.T, c Config) (*Result, error) {
	runMu.Lock()
	defer runMu.Unlock()
	// With one processor, goroutines that are ready at the same instant run in the same order each
	// time. It is no slower, because few are ready at once.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	tokens := newSource(c.Seed)
	uuid.SetRand(tokens)
	defer uuid.SetRand(nil)
	pool.grow(c.Nodes, c.maxClients())
	var result *Result
	var err error
	synctest.Test(t, func(*testing.T) { result, err = simulate(c, tokens) })
	return result, err
}

// simulate makes the run. It must be called in a bubble.
func simulate(c Config, tokens *source) (*Result, error) {
	r := &run{config: c, tokens: tokens, net: newNetwork(rand.New(rand.NewPCG(c.Seed, 0x4e7)), c.Storm), closed: make(chan struct{})}
	r.recorder, r.keys = chaos.NewRecorderAt(r.net.now), c.keys()
	defer r.close()
	if err := r.start(); err != nil {
		return nil, err
	}
	active := r.schedulePlan()
	r.net.run(c.Duration)
	if err := r.healAll(active); err != nil {
		return nil, err
	}
	r.net.run(c.Duration + c.Calm)
	for _, cl := range r.all() {
		cl.workload.Stop()
	}
	end, ended := r.awaitClients(c.Duration + c.Calm)
	r.net.run(end + cleanupTime + 2*c.Library.NodeTimeout)
	h := r.finish()
	v := chaos.Check(h, r.limits())
	if !ended {
		v.Violations = append(v.Violations, history.Violation{
			Invariant: invariant.BoundedCalls, At: h.Elapsed,
			Text: fmt.Sprintf("a client has not stopped within %v: an operation does not return, or the end of a lease is not signalled", end-c.Duration-c.Calm),
		})
	}
	return &Result{Config: c, History: h, Verdict: v, Virtual: h.Elapsed, HandOvers: r.net.handOvers, Told: r.net.notifications}, nil
}

// awaitClients runs events until the clients have stopped. It gives up after a time that exceeds
// the longest acquisition, lease and clean-up together.
func (r *run) awaitClients(from time.Duration) (until time.Duration, ended bool) {
	done := make(chan struct{})
	go func() { // ends with the clients, or when the run is closed
		for _, cl := range r.all() {
			cl.running.Wait()
		}
		close(done)
	}()
	last := from + r.config.Think + 20*r.config.Library.TTL + 10*time.Minute
	for until = from; until < last; {
		until += time.Second
		r.net.run(until)
		select {
		case <-done:
			return until, true
		default:
		}
	}
	return until, false
}

// driftFactor is the default of distlock.Config.DriftFactor.
const driftFactor = 0.01

// cleanupTime is how long the library may take for its clean-up once all nodes answer.
const cleanupTime = 3 * time.Second

func (r *run) start() error {
	draw := rand.New(rand.NewPCG(r.config.Seed, 0x0de))
	for i := range r.config.Nodes {
		d := newNode(r.net, i, draw)
		if r.config.Month {
			d.syncClock()
		}
		if r.config.Miniredis {
			var err error
			if d.server, err = newMini(d.clock()); err != nil {
				return err
			}
		} else {
			d.server = newTwin(fmt.Sprintf("%016x%016x", draw.Uint64(), i), d.clock(), d.publish)
		}
		r.nodes = append(r.nodes, d)
	}
	for i := range r.config.Clients {
		if err := r.startClient(i, 0); err != nil {
			return err
		}
	}
	return nil
}

// startClient starts a client. successor counts the clients that were killed at this index.
func (r *run) startClient(index, successor int) error {
	config := r.config.workload(index, successor)
	c := &client{run: r, index: index, name: config.Name, nodeTimeout: r.config.Library.NodeTimeout}
	draw := rand.New(rand.NewPCG(r.config.Seed, 0xc11e<<48|uint64(index)<<32|uint64(successor)))
	c.deadlineOffset = time.Duration(2*draw.IntN(2)-1) * time.Microsecond
	// go-redis gives up before the caller does, or long after.
	c.readTimeout = []time.Duration{c.nodeTimeout * 3 / 2, 10 * c.nodeTimeout}[draw.IntN(2)]
	set := pool[len(r.nodes)][r.pooledClients]
	set.user = c
	r.pooledClients++
	var err error
	c.workload, err = workload.New(config, c, set.newLocker)
	if err != nil {
		return fmt.Errorf("simulation of seed %d: %w", r.config.Seed, err)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if successor > 0 {
		r.killed = append(r.killed, r.clients[index])
		r.clients[index] = c
	} else {
		r.clients = append(r.clients, c)
	}
	for i := range config.Workers {
		ctx, cancel := context.WithCancel(context.Background())
		c.cancels = append(c.cancels, cancel)
		tokens := rand.NewPCG(draw.Uint64(), 0)
		c.running.Go(func() { // awaitClients waits for it
			r.tokens.assign(tokens)
			c.workload.RunWorker(ctx, i)
		})
	}
	return nil
}

func (r *run) all() []*client {
	r.mu.Lock()
	defer r.mu.Unlock()
	return append(slices.Clone(r.killed), r.clients...)
}

func (r *run) limits() history.Limits {
	lib := &r.config.Library
	late := time.Duration(0)
	if r.config.Storm > 0 {
		late = 2 * lib.NodeTimeout
	}
	return history.Limits{
		Late: late, DriftFactor: driftFactor, ClockError: maxFirstOffset + time.Duration(r.maxDrift()*float64(r.net.now())),
		Guarded: lib.RestartGuard > 0, Guard: lib.RestartGuard, LongestTTL: lib.TTL,
		LiveWithin: r.config.Calm, Unfenced: lib.NoFencing, Nodes: len(r.nodes),
	}
}

func (r *run) maxDrift() (drift float64) {
	for _, d := range r.nodes {
		drift = max(drift, d.drift-1, 1-d.drift)
	}
	return drift
}

// finish records what is left on the nodes and returns the history, sorted by time.
func (r *run) finish() *history.History {
	r.recorder.Amend(func(h *history.History) {
		h.Settled = r.net.now()
		h.Erased = r.resources.Erased()
		for _, d := range r.nodes {
			h.Sightings = append(h.Sightings, d.sightings()...)
		}
	})
	h := r.recorder.History()
	slices.SortStableFunc(h.Ops, func(a, b history.Op) int {
		switch {
		case a.End != b.End:
			return int(a.End - b.End)
		case a.Start != b.Start:
			return int(a.Start - b.Start)
		}
		return cmp.Or(strings.Compare(a.Client+string(a.Kind)+a.Token, b.Client+string(b.Kind)+b.Token),
			a.Worker-b.Worker, strings.Compare(a.Key, b.Key))
	})
	slices.SortStableFunc(h.Votes, func(a, b history.Vote) int {
		return cmp.Or(cmp.Compare(a.End, b.End), cmp.Compare(a.Token, b.Token), cmp.Compare(a.Node, b.Node), cmp.Compare(a.Kind, b.Kind))
	})
	return h
}

// close stops all goroutines of the run, so that its bubble can end.
func (r *run) close() {
	close(r.closed)
	var lockers sync.WaitGroup
	for _, c := range r.all() {
		c.kill() // all its requests fail from now on
		lockers.Go(c.workload.Close)
	}
	lockers.Wait()
	for _, d := range r.nodes {
		d.server.close()
	}
}

var errUnhealed = errors.New("a fault could not be healed")
