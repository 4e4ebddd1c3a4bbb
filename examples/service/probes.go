package main

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"sync/atomic"
	"time"

	"github.com/lilith/distlock"
)

// probes tells Kubernetes and Prometheus about a process that is a candidate for the lock
// "dispatcher". A deadlocked leader would renew its lease for ever, so the work has to report its
// progress. To use the probes in your own program:
//
//  1. Copy this file, and change "dispatcher" to your key. Create p := &probes{locker: locker,
//     patience: 10 * time.Second, grace: 5 * time.Second}.
//  2. Call p.register with the ServeMux of the server that Kubernetes probes, and give Lead the
//     function p.watch(dispatch).
//  3. Let dispatch(ctx, progress) call progress from its own loop, more often than patience. Call
//     it also when there is nothing to do, and after a failed attempt. Give each call that can
//     block a shorter timeout, or an outage of your database restarts a healthy leader.
//
// Without progress, the liveness probe fails, and the kubelet sends SIGTERM. After the grace
// period, the process releases its lock and exits. With the manifest of docs/kubernetes.md, a
// standby leads about 25 s after a deadlock.
//
// The process is ready once Redis has granted it a trial lock, and it stays ready. So a wrong
// address stops a rollout, but an outage fails no probe of a pod that is ready.
type probes struct {
	locker   *distlock.Locker
	patience time.Duration        // the longest time between two reports of progress
	grace    time.Duration        // at least the grace period of the leader's lease
	hasRedis atomic.Bool          // a trial lock has worked
	term     atomic.Pointer[term] // nil in a standby
}

type term struct {
	lease *distlock.Handle
	due   atomic.Pointer[time.Time] // of the next report
}

func (t *term) isStuck() bool { return time.Now().After(*t.due.Load()) }

// watch returns the function to give to Lead.
func (p *probes) watch(work func(ctx context.Context, progress func()) error) func(context.Context) error {
	return func(ctx context.Context) error {
		t := &term{lease: distlock.FromContext(ctx)}
		t.due.Store(new(time.Now().Add(p.patience)))
		p.term.Store(t)
		defer p.term.Store(nil)
		go func() {
			<-t.lease.Done()
			t.due.Store(new(time.Now().Add(p.grace)))
		}()
		context.AfterFunc(ctx, func() { time.AfterFunc(p.grace, func() { p.exitIfStuck(t) }) })
		return work(ctx, func() {
			if t.lease.IsHeld() { // work that ignores a lost lease counts as stuck
				t.due.Store(new(time.Now().Add(p.patience)))
			}
		})
	}
}

// exitIfStuck spares the standbys the wait for the TTL. Only an exit can stop a stuck goroutine.
func (p *probes) exitIfStuck(t *term) {
	for ; p.term.Load() == t; time.Sleep(time.Second) {
		if t.isStuck() {
			time.AfterFunc(2*time.Second, func() { os.Exit(1) }) // the log may be stuck too
			ctx, cancel := context.WithTimeout(context.Background(), time.Second)
			err := t.lease.Release(ctx)
			cancel()
			slog.Error("the leader's work is stuck", "released", err == nil)
			os.Exit(1)
		}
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
		if t := p.term.Load(); t != nil && t.isStuck() {
			http.Error(w, "the work makes no progress", http.StatusServiceUnavailable)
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
