// Package client runs the workload in real time, in goroutines of this process or in child processes,
// and lets faults pause and kill it.
//
//	client.go   what the clients of a run share
//	locker.go   their Lockers, also with a wrong clock
//	local.go    a client in this process
//	process.go  a client in a child process
//	child.go    the other end of its pipes
//	pending.go  the operations in progress
package client

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/workload"
)

// A Client is a user of locks that a run starts and stops. It implements chaos.Client.
type Client interface {
	Name() string
	Start(ctx context.Context) error // starts the first life, or the next one after a Crash
	Pause(ctx context.Context) error
	Resume(ctx context.Context) error
	Crash(ctx context.Context) error

	// Await returns when an operation of the given kind begins, or when ctx ends.
	Await(ctx context.Context, kind history.OpKind) error

	Stop() error                // releases the locks, closes the Locker and waits
	SetKeys(keys workload.Keys) // follows Shared.SetKeys
	Uses(keys []string) bool    // whether a worker's last call was for one of keys

	// Goroutines returns how many goroutines a stopped client has left in a process of its own. That
	// process lives until Close, because its exit would hide its leaks.
	Goroutines() int
	Close() error
}

// A Recorder keeps the history of a run.
type Recorder interface {
	Now() time.Duration // since the start of the history
	Op(o history.Op)    // records an operation that has ended
}

// Shared is the state that all clients of a run share.
type Shared struct {
	Config    workload.Config // without Name, Index, Life and Workers
	Recorder  Recorder
	OnVote    func(history.Vote) // records the answer of a node
	Label     string             // distinguishes the goroutines of this run from those of others
	Resources workload.Resources

	ClocksDiffer bool // the clients get wall clocks of their own

	mu   sync.Mutex
	keys workload.Keys
}

// Keys returns the keys to lock.
func (s *Shared) Keys() workload.Keys {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.keys
}

// SetKeys sets the keys to lock from now on.
func (s *Shared) SetKeys(keys workload.Keys) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.keys = keys
}

// configFor returns the configuration of a client. life counts the clients that were killed at this
// index. Every other client has several workers, which can hand a lock to one another.
func (s *Shared) configFor(index, life int) workload.Config {
	c := s.Config
	c.Index, c.Life, c.Name = index, life, fmt.Sprintf("client-%d", index+1)
	draw := rand.New(rand.NewPCG(c.Seed, uint64(index)))
	c.Workers = 1 + index%2*(1+draw.IntN(3))
	if s.ClocksDiffer && index > 0 {
		c.ClockOffset = time.Duration(draw.Int64N(int64(time.Minute)))
	}
	if life > 0 {
		c.Name += fmt.Sprintf(".%d", life+1)
	}
	return c
}

// recordKilled records the operations that were in progress when their client ended.
func (s *Shared) recordKilled(ops *pendingOps) {
	now := s.Recorder.Now()
	for _, o := range ops.abandon() {
		o.End, o.Outcome, o.Err = now, history.Unknown, "the client was killed"
		s.Recorder.Op(o)
	}
}

// timeOn returns t on the clock now. It reads that clock first, so the result is never too late. It
// tries again if the goroutine was stopped between the two clocks, which makes the result too early.
func timeOn(now func() time.Duration, t time.Time) time.Duration {
	for {
		before := now()
		left := time.Until(t)
		if now()-before < time.Millisecond {
			return before + left
		}
	}
}
