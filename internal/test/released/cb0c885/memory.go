// Code generated from the exported names of commit cb0c885. DO NOT EDIT.

// Package released uses every exported name of an earlier version. It has to compile with every later one.
package released

import (
	distlock "github.com/lilith/distlock"
	memory "github.com/lilith/distlock/memory"
)

func useMemory() {
	var _ func(cfg distlock.Config) (*distlock.Locker, error) = memory.New
	_ = func(v *memory.Server) {
		var _ func(name string) = v.Delete
		var _ func(cfg distlock.Config) (*distlock.Locker, error) = v.Locker
		var _ func(down bool) = v.SetDown
		var _ func() distlock.Store = v.Store
	}
}
