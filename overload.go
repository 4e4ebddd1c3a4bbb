package distlock

import (
	"context"
	"errors"
	"time"

	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/health"
)

// This file keeps calls from nodes that have more requests than they can answer in time. It can delay or fail
// a call, but cannot grant a lock. Package health has the rules.

const overloaded = "Redis or this process is overloaded"

// longSilence is how long a server that is only busy may take from one answer to the next.
const longSilence = time.Second

// A healthStore is the Store for Redis, as far as it deals with servers in trouble.
type healthStore interface {
	// IsTooBusy reports whether the rule holds for nodes that an attempt for key needs.
	IsTooBusy(key string, rule health.Rule, d health.Demand) bool

	// Servers names the servers that have key.
	Servers(key string) string

	// Gate returns where attempts for key wait while the nodes are overloaded.
	Gate(key string) *health.Gate

	// AfterRecovery calls wake when a request for key that has failed may succeed again, unless stop is
	// called first. With probes it also does so when it is the caller's turn to find that out.
	AfterRecovery(key string, probes bool, wake func()) (stop func())

	// ExtendUnlessStale is like Extend. But a request that finds less than minLeft of the key's TTL takes
	// effect only if req.Held is true afterwards.
	ExtendUnlessStale(ctx context.Context, req Request, minLeft time.Duration) Result
}

// An admission is the result of a wait for overloaded nodes. A larger one is worse.
type admission uint8

const (
	undecided admission = iota
	admittedAtOnce
	admittedLate
	notAdmitted
)

// ifAdmitted returns ask(permit) once the nodes have time for an attempt. The wait comes first, so it does not
// shorten the lease. All requests of the attempt are admitted together, or its first ones could be wasted.
func (a *acquisition) ifAdmitted(permit int, ask func(permit int) Result) (res Result) {
	decision := a.admission
	if a.admission = undecided; decision == undecided {
		decision = a.awaitAdmission(0)
	}
	if decision == notAdmitted {
		a.current = attempt{number: a.attempts, permit: permit}
		a.prepare(&a.current) // Hooks and the backoff need a start and a token.
	} else {
		res = ask(permit)
	}
	// The wait is to blame for a deadline, but not for a cancellation.
	if decision != admittedAtOnce && res.Verdict == Unanswered {
		if ended := a.ctx.Err(); errors.Is(ended, context.DeadlineExceeded) || ended == nil && decision == notAdmitted {
			res.detail, res.isSurplus = overloaded, true
		}
	}
	return res
}

// awaitAdmission waits while the nodes are overloaded, and decides whether the call may ask them. It
// waits for up to half of the TTL. waited is what other gates have taken of that time.
func (a *acquisition) awaitAdmission(waited time.Duration) admission {
	store, ok := a.l.store.(healthStore)
	if !ok {
		return admittedAtOnce
	}
	timeout := a.limit.NodeTimeout
	d := health.Demand{TimeLeft: min(a.limit.Patience, a.l.readTimeout), MaxSilence: longSilence}
	if a.limit.Patience == 0 { // After this silence, a request to a node that hangs still ends within four node timeouts.
		d = health.Demand{TimeLeft: 3 * timeout, MaxSilence: timeout * 5 / 2}
	}
	d.NeedsReplicas, d.ReadsSuccess = a.l.cfg.MinReplicas > 0, a.stop.OnCompleted
	d.IsFenced = !a.l.cfg.NoFencing && !a.mode.Shared
	patience := d.TimeLeft - a.limit.Waited(a.counter.Outage()) - waited
	holds := func(rule health.Rule) bool {
		if deadline, ok := a.ctx.Deadline(); ok {
			d.Deadline = time.Until(deadline)
			d.TimeLeft = min(d.TimeLeft, d.Deadline)
		}
		return store.IsTooBusy(a.redisKey, rule, d)
	}
	if !holds(health.ShouldDelay) {
		return admittedAtOnce
	}
	ctx, cancel := context.WithTimeout(a.ctx, a.ttl/2-waited)
	defer cancel()
	defer context.AfterFunc(a.l.open, cancel)()
	if store.Gate(a.redisKey).Wait(ctx, d, patience, holds) ||
		a.ctx.Err() == nil && !a.l.isClosed() && !holds(health.ShouldRefuse) {
		return admittedLate
	}
	return notAdmitted
}

// wasNotAdmitted reports whether the latest attempt has waited in vain for overloaded nodes.
func (a *acquisition) wasNotAdmitted() bool { return a.last != nil && a.last.isSurplus }

// admitTogether decides about the next attempts of a group, because a part of its keys is of no use. It waits
// once at the gate of each shard.
func (l *Locker) admitTogether(batch []*acquisition) {
	store, ok := l.store.(healthStore)
	if !ok || len(batch) < 2 {
		return
	}
	decision, passed, began := admittedAtOnce, make(map[*health.Gate]bool), clock.Now()
	for _, a := range batch {
		if gate := store.Gate(a.redisKey); !passed[gate] && decision != notAdmitted {
			decision, passed[gate] = max(decision, a.awaitAdmission(clock.Since(began))), true
		}
	}
	for _, a := range batch {
		a.admission = decision
	}
}
