package client

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/lilith/distlock/chaos/history"
)

// pendingOps holds the operations of a client that are in progress: at most one acquisition and one
// call of Once for each worker, and one operation of each other kind for each lease. The zero value is
// empty. It is safe for concurrent use.
type pendingOps struct {
	mu      sync.Mutex
	ops     []history.Op
	keys    map[int]string                   // for each worker, a key of its last call
	waiting map[history.OpKind]chan struct{} // closed when an operation of the kind begins
}

// begin adds o. It reports whether a fault was waiting for an operation of this kind.
func (p *pendingOps) begin(o history.Op) (awaited bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.removeLocked(&o)
	p.ops = append(p.ops, o)
	if isCall(o.Kind) {
		if p.keys == nil {
			p.keys = make(map[int]string)
		}
		p.keys[o.Worker] = o.Key
	}
	began := p.waiting[o.Kind]
	if began == nil {
		return false
	}
	close(began)
	delete(p.waiting, o.Kind)
	return true
}

// holdForFault delays an operation that a fault was waiting for, until the fault is injected or 50
// ms have passed.
func holdForFault(faulted func() bool) {
	for range 50 {
		if faulted() {
			return
		}
		time.Sleep(time.Millisecond)
	}
}

func (p *pendingOps) end(o history.Op) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.removeLocked(&o)
	if o.Kind == history.OpRelease || o.Kind == history.OpDetach { // no renewal outlives its handle
		p.removeLocked(&history.Op{Kind: history.OpRenew, Token: o.Token})
	}
}

func (p *pendingOps) removeLocked(o *history.Op) {
	p.ops = slices.DeleteFunc(p.ops, func(other history.Op) bool {
		if isCall(o.Kind) {
			return other.Kind == o.Kind && other.Worker == o.Worker
		}
		return other.Kind == o.Kind && other.Token == o.Token
	})
}

// isCall reports whether operations of the kind request a lock. They have no token when they begin.
func isCall(kind history.OpKind) bool { return kind == history.OpAcquire || kind == history.OpOnce }

// uses reports whether the last call of a worker was for one of keys. Until its next one, the
// worker may hold that lock.
func (p *pendingOps) uses(keys []string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, key := range p.keys {
		if slices.Contains(keys, key) {
			return true
		}
	}
	return false
}

// abandon returns the operations in the order in which they began. It is called when the client has ended.
func (p *pendingOps) abandon() []history.Op {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.keys = nil
	return p.ops
}

// await waits for an operation of a kind to begin, or for ctx to end.
func (p *pendingOps) await(ctx context.Context, kind history.OpKind) error {
	p.mu.Lock()
	if p.waiting == nil {
		p.waiting = make(map[history.OpKind]chan struct{})
	}
	began := p.waiting[kind]
	if began == nil {
		began = make(chan struct{})
		p.waiting[kind] = began
	}
	p.mu.Unlock()
	select {
	case <-began:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
