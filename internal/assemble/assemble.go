// Package assemble makes a Locker of a Store, for the packages that export a constructor.
package assemble

import (
	"context"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/backend"
)

// A Store is a backend.Store with the one method whose types are public.
type Store = interface {
	backend.Store
	Check(context.Context, distlock.Config) ([]distlock.Finding, error)
}

var (
	newLocker  = backend.NewLocker.(func(Store, distlock.Config) (*distlock.Locker, error))
	publicVote = backend.PublicVote.(func(backend.Vote) distlock.Vote)
)

// Locker returns a Locker that uses store, which must have been made with the same cfg.
func Locker(store Store, cfg distlock.Config) (*distlock.Locker, error) { return newLocker(store, cfg) }

// Vote returns v as users see it.
func Vote(v backend.Vote) distlock.Vote { return publicVote(v) }
