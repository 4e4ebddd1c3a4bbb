//go:build integration

package chaos

import (
	"time"

	"github.com/lilith/distlock/internal/chaos/server"
)

// SetLocker sets the function that makes the clients' Lockers.
func (o *Options) SetLocker(f server.LockerFunc) { o.locker = f }

// SetLeakTimeout sets how long goroutines and connections may take to end.
func (o *Options) SetLeakTimeout(d time.Duration) { o.leaks = d }

// SetEpoch sets how long clients use the same keys.
func (o *Options) SetEpoch(d time.Duration) { o.epoch = d }
