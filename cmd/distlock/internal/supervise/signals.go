package supervise

import (
	"os"
	"os/signal"
	"sync"
	"time"

	"github.com/lilith/distlock/cmd/distlock/internal/exit"
)

// moment is how long after a request to stop the same signal counts as a copy of it. timeout(1)
// signals its child and then its group, and wrappers forward a Ctrl-C that their child has got too.
const moment = 250 * time.Millisecond

// requests has the time at which each request to stop last counted. Like the signals themselves, it
// belongs to the whole process.
var requests = struct {
	sync.Mutex
	last map[os.Signal]time.Time
}{last: make(map[os.Signal]time.Time)}

// CatchSignals returns the signals to forward, until stop is called. If distlock inherited SIGHUP or
// SIGINT as ignored, as under nohup, that signal stays ignored, also in the command. Go's runtime does
// not preserve that for signals such as SIGQUIT, SIGTERM, SIGUSR1 and SIGPIPE: the command starts with
// their default action.
func CatchSignals() (signals <-chan os.Signal, stop func()) {
	caught := make(chan os.Signal, 16)
	surviveBrokenPipes()
	note := listenForCtrlC()
	// Package signal drops a signal if its channel is full. Each signal has a channel of its own, so
	// that a burst of one cannot displace another.
	channels := make(map[os.Signal]chan os.Signal)
	stopped := make(chan struct{})
	var relays sync.WaitGroup
	for _, sig := range forwardedSignals() {
		if !signal.Ignored(sig) {
			arrivals := make(chan os.Signal, 16)
			channels[sig] = arrivals
			signal.Notify(arrivals, sig)
			relays.Go(func() { relay(arrivals, caught, note, stopped) })
		}
	}
	return caught, func() {
		close(stopped)
		for sig, arrivals := range channels {
			discard(sig)
			signal.Stop(arrivals)
			close(arrivals)
		}
		relays.Wait()
	}
}

// relay passes the arrivals of one signal on to caught. It tells copies by their arrival, because
// the watch may be busy with the first one for longer than a moment.
func relay(arrivals <-chan os.Signal, caught chan<- os.Signal, note func(os.Signal), stopped <-chan struct{}) {
	for sig := range arrivals {
		if isCopy(sig) {
			continue
		}
		note(sig) // not for a copy, which may arrive after the command has succeeded
		select {
		case caught <- sig:
		case <-stopped:
		}
	}
}

// isCopy reports whether sig repeats a request to stop within a moment. Otherwise it records the
// request. A copy does not extend the moment, or a stream of signals would never force the end.
// SIGHUP is never a copy, because a reload must not be lost.
func isCopy(sig os.Signal) bool {
	if !isTermination(sig) || mayReload(sig) {
		return false
	}
	requests.Lock()
	defer requests.Unlock()
	if time.Since(requests.last[sig]) < moment {
		return true
	}
	requests.last[sig] = time.Now()
	return false
}

// lastRequest returns when sig last counted as a request to stop, or the zero time.
func lastRequest(sig os.Signal) time.Time {
	requests.Lock()
	defer requests.Unlock()
	return requests.last[sig]
}

// discard keeps a signal that arrives after the release from replacing the exit code, or from making
// Go dump its stacks. A new request to stop still ends distlock, whose last message may block.
func discard(sig os.Signal) {
	unread := make(chan os.Signal, 1)
	switch rest := moment - time.Since(lastRequest(sig)); {
	case !endsQuietly(sig):
		signal.Notify(unread, sig)
	case rest > 0:
		signal.Notify(unread, sig)
		time.AfterFunc(rest, func() { signal.Stop(unread) })
	}
}

// UntilSignal calls cancel at the first signal that ends the wait for the lock, and drops the others.
// stop stops waiting for one, and returns an error if such a signal has arrived.
func UntilSignal(signals <-chan os.Signal, cancel func()) (stop func() error) {
	var signaled error
	onTerminal := hasTerminal()
	handle := func(sig os.Signal) {
		if signaled == nil && endsWait(sig, onTerminal) {
			signaled = exit.Errorf(exit.Signal+signalNumber(sig), "%v before the program was started", sig)
			cancel()
		}
	}
	stopped, done := make(chan struct{}), make(chan struct{})
	go func() { // stop waits for it
		defer close(done)
		for {
			select {
			case sig := <-signals:
				handle(sig)
			case <-stopped:
				for range len(signals) {
					handle(<-signals)
				}
				return
			}
		}
	}()
	return sync.OnceValue(func() error {
		close(stopped)
		<-done
		return signaled
	})
}
