package redistest

import (
	"context"
	"fmt"
	"runtime/pprof"
	"strings"

	"github.com/lilith/distlock"
)

// MarkCaller has [Waiters] count this goroutine for l.
func MarkCaller(l *distlock.Locker) {
	pprof.SetGoroutineLabels(pprof.WithLabels(context.Background(), pprof.Labels("locker", fmt.Sprintf("%p", l))))
}

// Waiters returns how many marked callers of l sleep in the queue of a key. It reads their stacks, because
// no hook reports a caller that waits behind another one.
func Waiters(l *distlock.Locker) (count int) {
	var profile strings.Builder
	_ = pprof.Lookup("goroutine").WriteTo(&profile, 1)
	_, stacks, _ := strings.Cut(profile.String(), "\n")
	for stack := range strings.SplitSeq(stacks, "\n\n") {
		if strings.Contains(stack, fmt.Sprintf(`"locker":"%p"`, l)) && strings.Contains(stack, "queue.(*Waiter[...]).sleep") {
			var goroutines int
			_, _ = fmt.Sscan(stack, &goroutines)
			count += goroutines
		}
	}
	return count
}
