package backend

import (
	"context"
	"time"
)

// Detached is a context that has the values of another one, and never ends. Unlike that of [context.WithoutCancel], it
// allocates nothing when a value is read, which go-redis does for each request.
type Detached struct{ context.Context }

// Deadline implements [context.Context].
func (Detached) Deadline() (time.Time, bool) { return time.Time{}, false }

// Done implements [context.Context].
func (Detached) Done() <-chan struct{} { return nil }

// Err implements [context.Context].
func (Detached) Err() error { return nil }
