package distlock

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/owner"
	"github.com/lilith/distlock/internal/scripts"
)

// An Entry is a held lock, found by [Locker.List].
type Entry struct {
	Key string // without Config.KeyPrefix
	Status

	// Permits has the held permits of a semaphore in rising order, and Status is that of the first
	// one. Permits is nil if only permit 0 is held, which is the key itself: see [WithPermits].
	Permits []int
}

// maxInspections is how many keys List inspects at a time. That many requests fit into the
// first window of a server, so List delays a renewal by about one round trip.
const maxInspections = 128

// List returns the held locks whose keys begin with prefix, sorted by key. Each has the Status that
// [Locker.Inspect] returns. prefix is text, not a pattern, and may be empty only if
// Config.KeyPrefix is set.
//
// List uses SCAN on every master, so its time grows with the number of all keys there. The result
// is not a snapshot. A lock may be missing if it is acquired or released during the call, or if its
// key moves to another server. An Entry may show a holder that has left during the call.
//
// List includes completion records, and has one Entry for a semaphore with any holder. It leaves
// out:
//
//   - The locks of other libraries, which look like any other data. Inspect does report them as
//     held.
//   - The companion keys that the library stores beside a lock.
//   - A lock whose name looks like a companion key. Such a name has a hash tag, and after the tag
//     contains ":distlock:" or ends in ":success".
//   - Other data, unless it expires and holds a UUID, alone or after a name and "/".
//
// [Config].NodeTimeout limits each request, and only ctx limits the whole call. A hung minority of
// a quorum delays the call once, by up to four node timeouts. List reads 128 keys at a time, so
// that renewals get through. Trace.Vote reports each node's scan, but not the inspections.
//
// List fails with an [OperationError] if it could not search a majority of the nodes completely, or
// if the nodes that answer cannot tell whether one of the keys is held. A Cluster or a Ring counts
// only if all of its masters answer. The error matches [ErrRejected] if a permission is missing, if
// the client is of an unknown type, or if a hook renames keys other than by a prefix.
func (l *Locker) List(ctx context.Context, prefix string) ([]Entry, error) {
	if ctx != nil && prefix == "" && l.cfg.KeyPrefix == "" {
		return nil, invalid("the prefix of List and Config.KeyPrefix are both empty: give the text that the keys begin with")
	}
	return l.listAny(ctx, prefix)
}

// listAny is List, but also takes an empty prefix. Among all keys of a server, data such as sessions
// often has the form of a lock, so the command then applies a stricter test to each Entry.
func (l *Locker) listAny(ctx context.Context, prefix string) ([]Entry, error) {
	if err := l.check(ctx, cmp.Or(prefix, "*")); err != nil { // check refuses "", so "*" stands in
		return nil, err
	}
	entries, err := l.list(ctx, strings.Clone(prefix)) // Requests to slow nodes outlive the call.
	if err == nil {
		return entries, nil
	}
	err.context = contextErrors(ctx)
	if l.isClosed() {
		err.context = append(err.context, ErrClosed)
	}
	return nil, err
}

// list does the work of List until ctx ends or the Locker is closed. List adds to the error which
// of the two it was.
func (l *Locker) list(ctx context.Context, prefix string) ([]Entry, *OperationError) {
	onVote := l.onVote(ctx, prefix, "", "list", 0)
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	defer context.AfterFunc(l.open, func() { stop(ErrClosed) })()

	var candidates []*candidate
	res := l.store.List(ctx, backend.ListRequest{
		Limits: l.limits(), Prefix: l.cfg.KeyPrefix + prefix, OnVote: onVote,
		OnInspected: func(name string, res backend.InspectResult) {
			candidates = l.appendCandidate(candidates, name, prefix, statusOf(&res))
		},
	})
	if res.Verdict != backend.Agreed {
		return nil, l.failed(ctx, "list", prefix, res.Decision)
	}
	slices.Sort(res.Keys) // Each node of a quorum has returned the same keys.
	for _, name := range slices.Compact(res.Keys) {
		candidates = l.appendCandidate(candidates, name, prefix, Status{})
	}
	candidates = sortDistinct(candidates)
	if err := l.inspectAll(ctx, ageAll(candidates)); err != nil {
		if failed, ok := errors.AsType[*OperationError](err); ok && (ctx.Err() == nil || failed.verdict != nil) {
			failed.Op, failed.Key, failed.inspected = "list", prefix, failed.Key
			return nil, failed
		}
		return nil, l.failed(ctx, "list", prefix, backend.Decision{Votes: res.Votes})
	}
	return entriesOf(candidates), nil
}

// A candidate is a key in Redis that could be a lock, or a permit of one.
type candidate struct {
	stored string // the name in Redis
	key    string // of the lock, without Config.KeyPrefix
	permit int
	Status
	readAt clock.Instant // of a Status from the scan
}

// ageAll deducts the rest of the scan from the time that each candidate has left. It returns those that need an inspection,
// because the scan has not read them, or because they have expired unless they were renewed.
func ageAll(candidates []*candidate) (unknown []*candidate) {
	now := clock.Now()
	for _, c := range candidates {
		c.Remaining -= now.Sub(c.readAt)
		if c.Remaining <= 0 {
			c.Status = Status{}
			unknown = append(unknown, c)
		}
	}
	return unknown
}

// appendCandidate appends a candidate for name to all, if name could belong to a lock with the prefix.
func (l *Locker) appendCandidate(all []*candidate, name, prefix string, status Status) []*candidate {
	key, permit, ok := scripts.LockOf(name, l.cfg.KeyPrefix+prefix)
	if !ok || key == l.cfg.KeyPrefix || scripts.IsCompanion(key, len(l.cfg.KeyPrefix)) {
		return all
	}
	return append(all, &candidate{stored: name, key: key[len(l.cfg.KeyPrefix):], permit: permit, Status: status, readAt: clock.Now()})
}

// sortDistinct sorts candidates by key and permit, and removes duplicates.
func sortDistinct(candidates []*candidate) []*candidate {
	slices.SortFunc(candidates, func(a, b *candidate) int { return cmp.Or(strings.Compare(a.key, b.key), a.permit-b.permit) })
	return slices.CompactFunc(candidates, func(a, b *candidate) bool { return a.stored == b.stored })
}

// entriesOf returns an Entry for each key of which a candidate is held.
func entriesOf(candidates []*candidate) []Entry {
	entries := make([]Entry, 0, len(candidates))
	for _, c := range candidates {
		switch last := len(entries) - 1; {
		case !c.isOwnLock():
		case last >= 0 && entries[last].Key == c.key:
			if entries[last].Permits == nil {
				entries[last].Permits = []int{0}
			}
			entries[last].Permits = append(entries[last].Permits, c.permit)
		case c.permit > 0:
			entries = append(entries, Entry{Key: c.key, Status: c.Status, Permits: []int{c.permit}})
		default:
			entries = append(entries, Entry{Key: c.key, Status: c.Status})
		}
	}
	return entries
}

// inspectAll fills in the Status of each candidate. It stops at the first error.
func (l *Locker) inspectAll(ctx context.Context, candidates []*candidate) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var workers sync.WaitGroup
	var first atomic.Pointer[error]
	var taken atomic.Int64
	for range min(maxInspections, len(candidates)) {
		workers.Go(func() {
			for i := taken.Add(1) - 1; i < int64(len(candidates)); i = taken.Add(1) - 1 {
				if err := l.inspectCandidate(ctx, candidates[i]); err != nil {
					first.CompareAndSwap(nil, &err) // first, or the errors that cancel causes could win
					cancel()
					return
				}
			}
		})
	}
	workers.Wait()
	if err := first.Load(); err != nil {
		return *err
	}
	return nil
}

// inspectCandidate fills in the Status of c. If the nodes disagree, the lock may be changing hands, so
// it asks once more. The Store cannot do that itself if a node that hangs has used up its timeout.
func (l *Locker) inspectCandidate(ctx context.Context, c *candidate) (err error) {
	if err := ctx.Err(); err != nil {
		return err
	}
	c.Status, err = l.status(ctx, c.key, backend.InspectRequest{Key: c.stored})
	if err != nil && ctx.Err() == nil && slices.ContainsFunc(c.Votes, func(v Vote) bool { return v.Outcome == Refused }) {
		c.Status, err = l.status(ctx, c.key, backend.InspectRequest{Key: c.stored})
	}
	return err
}

// isOwnLock reports whether the key is held, and has the form of this library's locks.
func (s *Status) isOwnLock() bool {
	return s.Locked && s.Remaining > 0 && (s.Readers > 0 || owner.IsValue(s.Token))
}
