package chaos

import (
	"math"
	"sync"
	"time"
)

// A section is a time in which a client worked on what a key protects.
type section struct {
	client, key string
	start, end  time.Duration // end is forever while the section is open

	// next is the index of the first section that began after this one had ended. The order of the
	// calls decides about overlaps, because a virtual or coarse clock may not move between them.
	next int

	leases []*lease // those that it may have run under; set by Verify
}

// Section records that client works on what key protects, until end is called. [Verify] fails if two
// sections of a key overlap, also those of one client. Put it around the work itself:
//
//	defer recorder.Section("worker-1", "export")()
//
// Use the client name of [Recorder.Trace] and the key of the lock, without Config.KeyPrefix, so that
// Verify can relate the section to its lease. Further calls of end do nothing.
//
// With permits or shared leases, sections may overlap if each can be given a lease of its own, and
// these leases admit each other: no two have the same permit, and none is shared if one has permit 0,
// which is the plain lock. A section can be given any lease that its client had acquired and not
// released when the section began, unless the lease had ended more than a second before. If several
// goroutines have one client name, Verify assumes the assignment that excuses them.
func (r *Recorder) Section(client, key string) (end func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	index := len(r.sections)
	r.sections = append(r.sections, section{client: client, key: key, start: r.now(), end: forever, next: math.MaxInt})
	r.openSections++
	return sync.OnceFunc(func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.sections[index].end, r.sections[index].next = r.now(), len(r.sections)
		r.openSections--
	})
}

// inSection reports whether any section is open.
func (r *Recorder) inSection() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.openSections > 0
}
