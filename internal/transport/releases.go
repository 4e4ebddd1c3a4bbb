package transport

import (
	"slices"
	"time"

	"github.com/lilith/distlock/internal/transport/admit"
)

// This file sends the releases that would otherwise wait for a server that stalls.

// sendReleases lets the requests that end a lease leave although neither flights nor probes are answered. A server
// that stalls runs them when it goes on, even if this process has exited by then. It completes no login meanwhile, so
// only idle connections are of use. It returns the new flights.
//
// In a network outage these requests only cost connections, so they fill at most a quarter of the
// main pool. Once Close has waited for the calls, they may exceed the window. In its last 0.2 s
// they may take all of the main pool but one connection.
func (l *lane) sendReleases(now instant) (sent []*flight) {
	flights, isPipeline := l.flightsWithoutLogin()
	size := 1
	if isPipeline {
		size = admit.MaxPipeline
	}
	most := flights * size
	if !l.sender.isClosing() { // After the stall, renewals must not find a slow server busy with releases.
		most = min(most, l.window.Size-l.inFlight)
	}
	var releases []*Request
	l.queue = slices.DeleteFunc(l.queue, func(r *Request) bool {
		leaves := r.EndsLease && !r.isUnawaited && len(releases) < most && !r.isUseless(now)
		if leaves {
			releases = append(releases, r)
		}
		return leaves
	})
	for requests := range slices.Chunk(releases, size) {
		f := l.newFlight(requests, now)
		f.isPipeline = isPipeline
		sent = append(sent, f)
		go l.carry(f)
	}
	return sent
}

// sendLastReleases does not leave the releases for silent servers to the next sweep, because the process may have
// exited by then. It waits briefly until they are written. Each turn uses the idle connections of one pool.
func (s *Sender) sendLastReleases() {
	const writingTime = 20 * time.Millisecond // A flight that takes longer has met a connection that needs a login.
	var leaving []*flight
	isUnwritten := func(f *flight) bool { return !f.isWritten }
	for end := s.now() + writingTime; s.now() < end; time.Sleep(time.Millisecond) {
		s.mu.Lock()
		wasLeaving := len(leaving) > 0 // go-redis flushes a moment after the mark, so one more pause follows.
		if !slices.ContainsFunc(leaving, isUnwritten) {
			leaving = nil
			for _, l := range s.lanes {
				if now := s.now(); l.state(now).IsSilent() {
					leaving = append(leaving, l.sendReleases(now)...)
				}
			}
		}
		s.mu.Unlock()
		if !wasLeaving && len(leaving) == 0 {
			return
		}
	}
}
