package chaos

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/chaos/internal/wait"
)

// Inject injects f into w and records it in r. heal ends the fault and records that; call it once.
// It tries for half a minute, even if ctx has ended. A fault that w does not support is not
// recorded. A fault that failed is recorded with its error.
func Inject(ctx context.Context, f Fault, w World, r *Recorder) (heal func() error, err error) {
	in := history.Injection{Row: f.Row(), Fault: f.String(), Breaks: f.Breaks(), Start: r.Now()}
	in.Node, in.Client = f.Target(w)
	if f, ok := f.(Wide); ok {
		for _, i := range f.On().List() {
			in.Nodes = append(in.Nodes, nodeName(w, i))
		}
	}
	undo, err := f.Inject(ctx, w)
	if err != nil {
		if !errors.Is(err, ErrUnsupported) {
			in.Err = err.Error()
			r.Injection(in)()
		}
		return nil, err
	}
	if _, harmless := f.(Remember); harmless {
		return func() error { return nil }, nil
	}
	healed := r.Injection(in)
	return func() error {
		defer healed()
		if err := healWithRetries(ctx, undo); err != nil {
			return fmt.Errorf("chaos: %v cannot be healed: %w", f, err)
		}
		return nil
	}, nil
}

// healWithin is how long healing a fault is retried.
const healWithin = 30 * time.Second

const healPause = 20 * time.Millisecond

// healWithRetries retries heal until it succeeds, its node is closed or healWithin has passed, even if
// ctx has ended.
func healWithRetries(ctx context.Context, heal func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), healWithin)
	defer cancel()
	for {
		err := heal(ctx)
		if err == nil || errors.Is(err, errClosed) || !wait.For(ctx, healPause) {
			return err
		}
	}
}
