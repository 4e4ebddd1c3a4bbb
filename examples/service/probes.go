package main

import (
	"context"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/lilith/distlock"
)

// probes tells Kubernetes and Prometheus about a process that is a candidate for the lock "dispatcher".
type probes struct {
	locker   *distlock.Locker
	grace    time.Duration        // at least that of the leader's lease
	hasRedis atomic.Bool          // a trial lock has worked
	term     atomic.Pointer[term] // nil in a standby
}

type term struct {
	lease   *distlock.Handle
	isStuck atomic.Bool // the lease has ended, and the grace is over
}

// watch returns the function to give to Lead.
func (p *probes) watch(work func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		t := &term{lease: distlock.FromContext(ctx)}
		go func() {
			<-t.lease.Done()
			time.AfterFunc(p.grace, func() { t.isStuck.Store(true) })
		}()
		p.term.Store(t)
		defer p.term.Store(nil)
		return work(ctx)
	}
}

func (p *probes) register(mux *http.ServeMux) {
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, r *http.Request) {
		if p.hasRedis.Load() {
			return
		}
		if err := p.locker.Do(r.Context(), "ready", func(context.Context) error { return nil }); err != nil {
			http.Error(w, "Redis grants no locks yet", http.StatusServiceUnavailable)
			return
		}
		p.hasRedis.Store(true)
	})
	mux.HandleFunc("GET /livez", func(w http.ResponseWriter, _ *http.Request) {
		if t := p.term.Load(); t != nil && t.isStuck.Load() {
			http.Error(w, "the work ignores its lost lease", http.StatusServiceUnavailable)
		}
	})
	mux.HandleFunc("GET /metrics", func(w http.ResponseWriter, _ *http.Request) {
		leads := 0
		if t := p.term.Load(); t != nil && t.lease.IsHeld() {
			leads = 1
		}
		fmt.Fprintln(w, `distlock_lock_count{distlock_lock_key="dispatcher"}`, leads)
	})
}
