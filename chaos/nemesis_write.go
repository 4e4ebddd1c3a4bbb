package chaos

import (
	"context"
	"slices"
	"time"
)

// laterWriteTTLs is how long the nemesis waits for the write of a later holder, apart from the time that the work
// needs to get to it.
const laterWriteTTLs = 3

// longestLeadTTLs limits that time. The successor of a leader needs as long as the leader has led.
const longestLeadTTLs = 10

// delayWrite holds back a call of [Recorder.Write], and makes its holder lose the lease. It lets the write go
// once a later holder has written. It does nothing for a program that has not called Write yet.
func (n *Nemesis) delayWrite(ctx context.Context, w World, r *Recorder, ttl time.Duration) error {
	lead, hasWrites := r.writes.nextTrial()
	if !hasWrites {
		return nil
	}
	held, ok := r.awaitWrite(ctx, ttl+lead)
	if !ok { // A leader is long past the step of this trial.
		r.writes.wantAnyStep()
		held, ok = r.awaitWrite(ctx, 2*ttl)
	}
	if !ok {
		return nil
	}
	defer close(held.released)
	patience := laterWriteTTLs*ttl + min(r.Now()-held.Lease.At, longestLeadTTLs*ttl)
	// The library goes on renewing the lease of a write that waits. Only a fault can end that lease.
	if err := n.Run(ctx, []Planned{{For: ttl, Fault: cutOffHolder(w, held.Lease.Token)}}, w, r); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for {
		newest, changed := r.writes.watch(held.Write)
		if newest.Lease.Follows(held.Lease) {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil
		}
	}
}

// awaitWrite returns the next write that may be held back, or false if none comes in time.
func (r *Recorder) awaitWrite(ctx context.Context, patience time.Duration) (heldWrite, bool) {
	select {
	case held := <-r.offers:
		return held, true
	case <-time.After(patience):
	case <-ctx.Done():
	}
	return heldWrite{}, false
}

// cutOffHolder returns a fault that keeps the holder of an owner token from the nodes. It hits all clients unless
// the holder has those of [Cluster.Dial].
func cutOffHolder(w World, token string) Fault {
	isHolder := func(c Client) bool {
		dialed, ok := c.(*dialedClient)
		return ok && dialed.tokens.has(token)
	}
	if i := slices.IndexFunc(w.Clients(), isHolder); i >= 0 {
		return Pause{Client: i}
	}
	return outageOf(w)
}

// outageOf returns the fault that makes all nodes unreachable.
func outageOf(w World) Fault { return Partitioned{Nodes: 1<<len(w.Nodes()) - 1, Way: WithReset} }
