package quorum_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/google/uuid"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/advice/diagnose"
	"github.com/lilith/distlock/internal/assemble"
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/owner"
	"github.com/lilith/distlock/internal/quorum"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/internal/test/tier"
	"github.com/lilith/distlock/internal/transport"
)

// One table shows that no lost or late message leaves a lease that nobody holds: each operation meets
// each fault, on the only node, on a minority and on a majority.

// A faultyNode is an embedded server whose network has a fault between strike and heal.
type faultyNode struct {
	*redistest.Mini
	run     *faultyRun
	strikes atomic.Int64
	held    atomic.Int64 // requests that the fault is handling

	mu   sync.Mutex
	late [][]string // requests that arrive at the end of the run
}

// A networkFault handles a request in place of the network. forward runs it and returns the reply.
type networkFault struct {
	handle    func(n *faultyNode, request []string, forward func() string) string
	firstOnly bool // the copies of the request get through
	spreads   bool // all later scripts have the fault too, also those of the clean-up
}

func loseReply(_ *faultyNode, _ []string, forward func() string) string {
	forward()
	return redistest.Break
}

func hangAfterRunning(n *faultyNode, _ []string, forward func() string) string {
	forward()
	<-n.run.healed.Done()
	return redistest.Break
}

func breakAndRunLate(n *faultyNode, request []string, _ func() string) string {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.late = append(n.late, request)
	return redistest.Break
}

func answerLate(n *faultyNode, _ []string, forward func() string) string {
	<-n.run.ended.Done()
	return forward()
}

var networkFaults = map[string]networkFault{
	"the connection breaks after the script has run":  {handle: loseReply},
	"all connections break after their script":        {handle: loseReply, spreads: true},
	"the script runs, and its reply never comes":      {handle: hangAfterRunning},
	"the connection breaks, and the script runs late": {handle: breakAndRunLate},
	"all connections break, and the scripts run late": {handle: breakAndRunLate, spreads: true},
	"the first copy runs late":                        {handle: breakAndRunLate, firstOnly: true},
	"the script is answered late":                     {handle: answerLate},
}

// A faultyRun is one case of the table. The fault is on the first nodes.
type faultyRun struct {
	t               *testing.T
	l               *distlock.Locker
	store           *quorum.Store // of l
	faulty, healthy []*faultyNode
	script          atomic.Pointer[scripts.Script] // that the fault strikes

	struck, healed, ended context.Context // each ends with that event
	noteStrike, heal, end context.CancelFunc
}

func newFaultyRun(t *testing.T, nodes, faulty int, fault networkFault) *faultyRun {
	r := &faultyRun{t: t}
	r.struck, r.noteStrike = context.WithCancel(t.Context())
	r.healed, r.heal = context.WithCancel(t.Context())
	r.ended, r.end = context.WithCancel(t.Context())
	servers, clients := redistest.Minis(t, nodes)
	for i, server := range servers {
		n := &faultyNode{Mini: server, run: r}
		if i >= faulty {
			r.healthy = append(r.healthy, n)
			continue
		}
		r.faulty = append(r.faulty, n)
		clients[i] = redistest.NewClient(t, redistest.NewFilter(t, server.Addr(), func(request []string, forward func([]string) string) string {
			if !n.isStruck(request, fault) {
				return forward(request)
			}
			n.held.Add(1)
			defer n.held.Add(-1)
			r.noteStrike()
			return fault.handle(n, request, func() string { return forward(request) })
		}))
	}
	cfg := distlock.Config{TTL: time.Hour, NodeTimeout: 50 * time.Millisecond}
	r.store = quorum.New(transport.OfAll(clients...), cfg)
	var err error
	r.l, err = assemble.Locker(&diagnose.Store{Store: r.store}, cfg)
	require.NoError(t, err)
	t.Cleanup(func() { _ = r.l.Close() })
	return r
}

func (n *faultyNode) isStruck(request []string, fault networkFault) bool {
	script := n.run.script.Load()
	if script == nil || n.run.healed.Err() != nil || !redistest.IsScript(request) {
		return false
	}
	if request[1] != script.SHA() {
		return fault.spreads && n.strikes.Load() > 0
	}
	return n.strikes.Add(1) == 1 || !fault.firstOnly
}

// strike begins the fault for a script. It loads the scripts, because NOSCRIPT would hide the fault.
func (r *faultyRun) strike(script *scripts.Script) {
	for _, n := range r.faulty {
		for _, s := range []*scripts.Script{script, scripts.Acquire, scripts.Release, scripts.Unshare} {
			require.NoError(r.t, n.do("script", "load", s.Source()))
		}
	}
	r.script.Store(script)
}

func (n *faultyNode) do(request ...string) error {
	args := make([]any, len(request))
	for i, word := range request {
		args[i] = word
	}
	client := redistest.NewClient(n.run.t, n.Addr())
	defer client.Close()
	return client.Do(background, args...).Err()
}

// hold returns a lease that every node has.
func (r *faultyRun) hold() *distlock.Handle {
	h, err := r.l.TryAcquire(background, "k")
	require.NoError(r.t, err)
	for _, n := range slices.Concat(r.faulty, r.healthy) {
		require.Eventually(r.t, func() bool { return n.value() == h.Token() }, time.Second, time.Millisecond)
	}
	return h
}

// value returns the value of the lock, or "" if it is free.
func (n *faultyNode) value() string {
	value, err := n.Get("k")
	if errors.Is(err, miniredis.ErrWrongType) {
		return owner.Readers
	}
	return value
}

func (r *faultyRun) setOnHealthy(value string) {
	for _, n := range r.healthy {
		require.NoError(r.t, n.do("set", "k", value, "ex", "3600"))
	}
}

// lock makes one attempt, and releases the lock if it gets it.
func (r *faultyRun) lock(ctx context.Context, opts ...distlock.Option) {
	h, _ := r.l.TryAcquire(ctx, "k", opts...)
	_ = h.Release(background)
}

// isStruck reports whether the fault strikes soon.
func (r *faultyRun) isStruck() bool {
	select {
	case <-r.struck.Done():
		return true
	case <-time.After(time.Second):
		return false
	}
}

// The values of other owners, which must stay.
var (
	anotherOwner   = "another"
	anotherSuccess = owner.Completed(uuid.NewString())
)

// An operation must end each lease that it gets. A failed release is for the library to repeat.
type operation struct {
	run          func(*faultyRun)
	minorityOnly bool
}

var operations = map[string]operation{
	"an attempt": {run: func(r *faultyRun) {
		r.strike(scripts.Acquire)
		r.lock(background)
	}},
	"an attempt that is cancelled": {run: func(r *faultyRun) {
		r.strike(scripts.Acquire)
		r.lock(r.struck)
	}},
	"an attempt that the others refuse": {minorityOnly: true, run: func(r *faultyRun) {
		r.setOnHealthy(anotherOwner)
		r.strike(scripts.Acquire)
		r.lock(background)
	}},
	"the rollback of a grant": {minorityOnly: true, run: func(r *faultyRun) {
		r.setOnHealthy(anotherOwner)
		r.strike(scripts.Release)
		r.lock(background)
	}},
	"the attempt of a reader": {run: func(r *faultyRun) {
		r.strike(scripts.Share)
		r.lock(background, distlock.WithShared())
	}},
	"a release": {run: func(r *faultyRun) {
		h := r.hold()
		r.strike(scripts.Release)
		_ = h.Release(background)
	}},
	"a hand-over": {run: func(r *faultyRun) {
		// Ask the Store, because a Locker hands over only to a waiter.
		limits, granted := backend.Limits{NodeTimeout: 50 * time.Millisecond}, make(chan backend.AcquireResult, 1)
		req := backend.HandOverRequest{
			Release:    backend.ReleaseRequest{Limits: limits, Key: "k", Token: r.hold().Token(), TTL: time.Hour},
			Acquire:    backend.AcquireRequest{Limits: limits, Key: "k", Token: "next", TTL: time.Hour},
			OnAcquired: func(res backend.AcquireResult) { granted <- res },
		}
		r.strike(scripts.HandOver)
		r.store.HandOver(background, req)
		if (<-granted).Verdict == backend.Agreed {
			r.store.Release(background, backend.ReleaseRequest{Limits: limits, Key: "k", Token: "next", TTL: time.Hour})
		}
	}},
	"a repair": {minorityOnly: true, run: func(r *faultyRun) {
		h := r.hold()
		r.strike(scripts.Acquire)
		require.Eventually(r.t, func() bool {
			r.faulty[0].Del("k")
			_ = h.Extend(background, 0)
			return r.struck.Err() != nil
		}, time.Minute, 10*time.Millisecond)
		_ = h.Release(background)
	}},
	"the end of a run of Once": {minorityOnly: true, run: func(r *faultyRun) {
		h := r.hold()
		r.strike(scripts.Complete)
		time.Sleep(time.Millisecond) // the period is over, so the key is deleted
		require.NoError(r.t, h.Complete(background, time.Millisecond))
	}},
	"the copy of a success": {minorityOnly: true, run: func(r *faultyRun) {
		r.setOnHealthy(anotherSuccess)
		r.strike(scripts.Complete)
		r.lock(background)
	}},
}

func TestNoLostOrLateMessageLeavesALease(t *testing.T) {
	tier.Slow(t)
	for name, op := range operations {
		for faultName, fault := range networkFaults {
			for _, size := range []struct{ faulty, nodes int }{{1, 1}, {1, 3}, {2, 3}} {
				if op.minorityOnly && 2*size.faulty > size.nodes {
					continue
				}
				redistest.RunVirtual(t, fmt.Sprintf("%s/%s/%d of %d", name, faultName, size.faulty, size.nodes), func(t *testing.T) {
					r := newFaultyRun(t, size.nodes, size.faulty, fault)
					op.run(r)
					require.True(t, r.isStruck(), "the fault never strikes")
					r.heal()
					_ = r.l.Close() // waits for the clean-up, so that the late requests come after it
					r.end()
					for _, n := range slices.Concat(r.faulty, r.healthy) {
						n.requireNoLease()
					}
				})
			}
		}
	}
}

// requireNoLease lets the late requests arrive, the newest first, and waits until the node has no key of the
// run's Locker.
func (n *faultyNode) requireNoLease() {
	require.Eventually(n.run.t, func() bool { return n.held.Load() == 0 }, time.Minute, time.Millisecond)
	n.mu.Lock()
	late := n.late
	n.mu.Unlock()
	for _, request := range slices.Backward(late) {
		_ = n.do(request...)
	}
	require.EventuallyWithT(n.run.t, func(c *assert.CollectT) {
		require.Contains(c, []string{"", anotherOwner, anotherSuccess}, n.value())
	}, 20*time.Second, 2*time.Millisecond)
}
