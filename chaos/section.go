package chaos

import (
	"slices"
	"time"
)

// A section is a time in which a client worked on what a key protects.
type section struct {
	client, key string
	start, end  time.Duration // end is forever while the section is open

	// within is the index of the oldest section of the key that was open when this one began, or -1.
	// The order of the calls decides, because a virtual or coarse clock may not move between them.
	within int
}

// Section records that client works on what key protects, until end is called. [Verify] fails if two
// sections of a key overlap, also those of one client. Put it around the work itself:
//
//	defer recorder.Section("worker-1", "export")()
//
// Use the client name of [Recorder.Trace] and the key of the lock, without Config.KeyPrefix, so that
// Verify can relate the section to its lease. Further calls of end do nothing.
func (r *Recorder) Section(client, key string) (end func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	index, within := len(r.sections), -1
	if open := r.openSections[key]; len(open) > 0 {
		within = open[0]
	}
	r.sections = append(r.sections, section{client: client, key: key, start: r.now(), end: forever, within: within})
	r.openSections[key] = append(r.openSections[key], index)
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		if i, open := slices.BinarySearch(r.openSections[key], index); open {
			r.sections[index].end = r.now()
			r.openSections[key] = slices.Delete(r.openSections[key], i, i+1)
		}
		if len(r.openSections[key]) == 0 {
			delete(r.openSections, key)
		}
	}
}

// inSection reports whether any section is open.
func (r *Recorder) inSection() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.openSections) > 0
}
