// Package assemble makes a Locker of a Store, for the packages that export a constructor. It also has the other
// functions of package distlock that the command and the fault tests need and users do not.
package assemble

import (
	"context"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/logs"
)

// A Store is a [backend.Store] with the one method whose types are public, and which that package therefore cannot declare.
type Store = interface {
	backend.Store

	// Check examines the nodes and their settings for a Locker with cfg, whose defaults are filled in.
	Check(ctx context.Context, cfg distlock.Config) ([]distlock.Finding, error)
}

// Package distlock has set the variables, because it is initialized before this package. If one of the types changes,
// every test that makes a Locker panics at its start.
var (
	newLocker       = backend.NewLocker.(func(Store, distlock.Config, *distlock.Trace, *distlock.Trace) (*distlock.Locker, error))
	publicVote      = backend.PublicVote.(func(backend.Vote) distlock.Vote)
	majorityTimeout = backend.ConfigMajorityTimeout.(func(*distlock.Config, time.Duration) time.Duration)
	listAny         = backend.ListAny.(func(*distlock.Locker, context.Context, string) ([]distlock.Entry, error))
)

// Locker returns a Locker that uses store, which must have been made with the same cfg.
func Locker(store Store, cfg distlock.Config) (*distlock.Locker, error) {
	if cfg.Trace != nil {
		return newLocker(store, cfg, cfg.Trace, cfg.Trace)
	}
	usual, unattended := logs.Default()
	return newLocker(store, cfg, usual, unattended)
}

// Vote returns v as users see it.
func Vote(v backend.Vote) distlock.Vote { return publicVote(v) }

// ListAll is like l.List without a prefix. The entries include any data that has the form of a lock.
func ListAll(ctx context.Context, l *distlock.Locker) ([]distlock.Entry, error) {
	return listAny(l, ctx, "")
}

// MajorityTimeout returns the longest time that a call with cfg.TTL waits for the nodes to answer. It returns 0 if the program
// has set cfg.NodeTimeout, which then bounds each request. Unlike the field itself, that shows after cfg.Validate too.
func MajorityTimeout(cfg distlock.Config) time.Duration { return majorityTimeout(&cfg, cfg.TTL) }
