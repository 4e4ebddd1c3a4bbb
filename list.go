package distlock

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/lilith/distlock/internal/owner"
	"github.com/lilith/distlock/internal/scripts"
)

// An Entry is a held lock, found by [Locker.List].
type Entry struct {
	Key string // without Config.KeyPrefix
	Status
}

// A Lister is a [Store] that can search its nodes for locks, for [Locker.List].
type Lister interface {
	// List returns keys that begin with req.Key, in any order and with Config.KeyPrefix. If the
	// verdict is Agreed, they include each lock that is held throughout the call. They may include
	// duplicates, companion keys and locks that are not held, but no data for which Inspect fails.
	//
	// req.NodeTimeout bounds each request, not the call. A node's vote is Granted if all of its keys
	// were searched.
	List(ctx context.Context, req Request) (keys []string, res Result)
}

// maxInspections is how many keys List inspects at a time. The requests fill one pipeline, so a
// renewal that is queued behind them leaves with the next.
const maxInspections = 128

// List returns the held locks whose keys begin with prefix, sorted by key. Each has the Status that
// [Locker.Inspect] returns. prefix is text, not a pattern. It may be empty only if Config.KeyPrefix
// is not.
//
// List returns only what has the form of this library's locks, including keys that are held because a
// run of Once succeeded. It leaves out companion keys, and the permits of a key other than permit 0.
//
// The list is no snapshot: a lock may be missing if it is acquired or released during the call, or
// if its key moves to another server, in a failover or with its slot. List uses SCAN on every master,
// so its time grows with the number of all keys there. [Config].NodeTimeout bounds each request, and
// only ctx bounds the call.
//
// List fails with an [OperationError] unless a majority of the nodes was searched completely, and if
// the nodes that answer cannot tell whether one of the keys is held. If the Store does not implement
// [Lister], it fails with [errors.ErrUnsupported].
func (l *Locker) List(ctx context.Context, prefix string) ([]Entry, error) {
	if ctx != nil && prefix == "" && l.cfg.KeyPrefix == "" {
		return nil, invalid("the prefix of List and Config.KeyPrefix are both empty: give the text that the keys begin with")
	}
	if err := l.check(ctx, cmp.Or(prefix, "*")); err != nil { // the shortest key has one byte
		return nil, err
	}
	lister, ok := l.store.(Lister)
	if !ok {
		return nil, fmt.Errorf("distlock: list: %w: the Store does not implement Lister", errors.ErrUnsupported)
	}
	entries, failure := l.list(ctx, lister, prefix)
	if failure == nil {
		return entries, nil
	}
	failure.Key, failure.Op, failure.context = prefix, "list", contextErrors(ctx)
	if l.isClosed() {
		failure.context = append(failure.context, ErrClosed)
	}
	return nil, failure
}

// list does the work of List until ctx ends or the Locker is closed. List completes the error.
func (l *Locker) list(ctx context.Context, lister Lister, prefix string) ([]Entry, *OperationError) {
	onVote := l.onVote(ctx, prefix, "", "list", 0)
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	go func() {
		select {
		case <-l.closed:
			stop(ErrClosed)
		case <-ctx.Done():
		}
	}()

	keys, res := lister.List(ctx, Request{Key: l.cfg.KeyPrefix + prefix, NodeTimeout: l.cfg.NodeTimeout, OnVote: onVote})
	if res.Verdict != Agreed {
		return nil, &OperationError{Votes: res.Votes, verdict: res.Verdict.err()}
	}
	entries := l.candidates(keys)
	if err := l.inspectAll(ctx, entries); err != nil {
		if failure, ok := errors.AsType[*OperationError](err); ok && ctx.Err() == nil {
			return nil, &OperationError{Votes: failure.Votes, verdict: failure.verdict, inspected: failure.Key}
		}
		return nil, &OperationError{Votes: res.Votes, verdict: ErrUnavailable}
	}
	return slices.DeleteFunc(entries, func(e Entry) bool { return !e.isOwnLock() }), nil
}

// candidates returns an entry without a Status for each key that a lock can have, in order and once.
func (l *Locker) candidates(keys []string) []Entry {
	slices.Sort(keys)
	keys = slices.Compact(keys)
	entries := make([]Entry, 0, len(keys))
	for _, key := range keys {
		name, ok := strings.CutPrefix(key, l.cfg.KeyPrefix)
		if ok && name != "" && !scripts.IsCompanion(key, len(l.cfg.KeyPrefix)) {
			entries = append(entries, Entry{Key: name})
		}
	}
	return entries
}

// inspectAll fills in the Status of each entry. It stops at the first error.
func (l *Locker) inspectAll(ctx context.Context, entries []Entry) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var workers sync.WaitGroup
	var first atomic.Pointer[error]
	var taken atomic.Int64
	for range min(maxInspections, len(entries)) {
		workers.Go(func() {
			for i := taken.Add(1) - 1; i < int64(len(entries)); i = taken.Add(1) - 1 {
				if err := l.inspectEntry(ctx, &entries[i]); err != nil {
					first.CompareAndSwap(nil, &err) // before the others fail because of cancel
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

// inspectEntry fills in the Status of e. It asks once more if the nodes disagree: the lock may have
// been changing hands, and the wait for a node that hangs leaves the Store no time to ask again.
func (l *Locker) inspectEntry(ctx context.Context, e *Entry) (err error) {
	if err := ctx.Err(); err != nil {
		return err
	}
	e.Status, err = l.status(ctx, e.Key, Request{})
	if err != nil && ctx.Err() == nil && slices.ContainsFunc(e.Votes, func(v Vote) bool { return v.Outcome == Refused }) {
		e.Status, err = l.status(ctx, e.Key, Request{})
	}
	return err
}

// isOwnLock reports whether the key is held, and has the form of this library's locks.
func (s *Status) isOwnLock() bool {
	return s.Locked && s.Remaining > 0 && (s.Readers > 0 || owner.IsValue(s.Token))
}
