package recovery

import (
	"slices"
	"time"

	"github.com/lilith/distlock/internal/clock"
)

// A LeaseState tells the holder of one lease on which epochs it may re-create its key.
//
// A key can be missing because the server has lost it, or because somebody has deleted it. A deleted
// key must not come back. So the invariant is that a key is restored only on an epoch that may never
// have had it, and only until that epoch has answered one restoration. Such an epoch is one of these:
//
//   - An epoch that began after the lease was last confirmed.
//   - A promoted master that did not grant the lease itself. The old master may have granted or
//     extended the lease even after the promotion: see Epoch.cutoff.
//
// For one lease, such an epoch goes through three states:
//
//	may have lost the key ──► has answered a restoration ──► has answered one after its pause
//
// In the first state, a restoration may set the key. In the second, it can only extend a key that
// exists, and the holder sends one more when the pause is over, to check that the key is still its
// own. If the first restoration is sent after the pause, it is the only one.
// [LeaseState.NeedsRestore] has one further reason to repeat a restoration.
//
// For example, a lease was last confirmed at 90 s. The watch finds an epoch that started at 100 s
// and pauses until 103 s. The holder restores its key at 101 s, and checks it at 103 s. If an
// operator deletes the key at 102 s, it stays deleted, and the check ends the lease.
//
// The LeaseState only permits a restoration. The script restore.lua still refuses to set the key if
// the server shows that the lease was meant to end:
//
//   - The token has a tombstone, so the lease was released.
//   - The fencing counter is later than the lease, so another holder has come since.
//   - The fencing counter is the lease's own, and the key cannot have expired, because the lease is
//     in its first term or the server has an append-only file. So the key was deleted.
//   - The epoch has loaded an append-only file that is known to have the grant: see [Epoch.HasKept].
//   - The epoch is too old to tell: see [Epoch.MaxRestoreAge].
//
// Nor does the script overwrite another key, unless the fencing counter proves that key to be an
// earlier holder's, which a snapshot or a lagging replica has brought back.
//
// That exception is the reason for the check after the pause. Suppose that A has lost its lease
// unnoticed, B has got the lock, and the server then restarts. A may restore its key first, and B
// then overwrites it. The check tells A that its lease is over.
//
// A LeaseState is immutable: its methods return a new one.
type LeaseState struct {
	// start and end are the term of the last confirmation: the acquisition, or the latest extension that
	// a majority has agreed to. An extension whose term ends before end does not count: see
	// WithExtension. start is when its request was sent.
	start, end clock.Instant

	answered []answeredEpoch
	grantors []string // the Promotion of each promoted master that has granted the lease
}

// An answeredEpoch is an epoch that has answered a restoration, whether it took the key or refused.
type answeredEpoch struct {
	*Epoch
	end        clock.Instant // of the longest term that a restoration has covered
	afterPause bool          // one of the restorations was sent after the epoch's pause
}

// NewLeaseState returns the state of a lease whose acquisition has the term from start to end.
// grantors has the Promotion of each promoted master that has granted the lease.
func NewLeaseState(start, end clock.Instant, grantors ...string) LeaseState {
	return LeaseState{start: start, end: end, grantors: grantors}
}

// End returns the end of the last confirmed term.
func (l LeaseState) End() clock.Instant { return l.end }

// indexOf returns the index of e in l.answered, or -1.
func (l LeaseState) indexOf(e *Epoch) int {
	return slices.IndexFunc(l.answered, func(r answeredEpoch) bool { return r.ID() == e.ID() })
}

// MayBeLostIn reports whether the restart or the promotion that began e may have taken the key, so
// that a restoration may set the key there. It returns false once e has answered a restoration, and
// if e is nil.
func (l LeaseState) MayBeLostIn(e *Epoch) bool {
	return e != nil && l.start.Before(e.cutoff()) && l.indexOf(e) < 0 && !slices.Contains(l.grantors, e.Promotion)
}

// NeedsRestore reports whether the holder must send a restoration at now, given that the watch has
// found e. It must in three cases:
//
//   - e may have lost the key.
//   - The pause of e is over, and e has only answered restorations that were sent during the pause.
//   - An extension has lengthened the term since the restoration, and the previous server may have
//     confirmed it instead of e. The key on e would then expire before the lease does. This is rare,
//     because most such extensions are restorations themselves: see [LeaseState.IsRecovering].
func (l LeaseState) NeedsRestore(e *Epoch, now clock.Instant) bool {
	i := l.indexOf(e)
	if i < 0 {
		return l.MayBeLostIn(e)
	}
	needsSecondCheck := !l.answered[i].afterPause && !now.Before(e.PauseEnd)
	return needsSecondCheck || l.hasShorterTerm(l.answered[i])
}

// hasShorterTerm reports whether the key on e may expire before the lease does.
func (l LeaseState) hasShorterTerm(e answeredEpoch) bool {
	return l.start.Before(e.cutoff()) && e.end.Before(l.end)
}

// IsOnlyCheck reports whether the restoration that e needs can set or lengthen nothing, because it is
// the check after the pause. It is not urgent then.
func (l LeaseState) IsOnlyCheck(e *Epoch) bool {
	i := l.indexOf(e)
	return i >= 0 && !l.hasShorterTerm(l.answered[i])
}

// IsRecovering reports whether an epoch that has answered a restoration may need another one. An
// extension should then be a restoration too, because the reply to a plain one does not tell which
// epoch has confirmed it. That holds for a minute after a promotion, and for about one extension after
// a restart.
func (l LeaseState) IsRecovering() bool { return len(l.answered) > 0 }

// WithExtension returns l after a majority has agreed to an extension with the term from start to
// end.
//
// An extension that ends before the lease does confirms nothing. A snapshot may have brought the
// key back with less time than the lease has, and a short extension would succeed on that key.
func (l LeaseState) WithExtension(start, end clock.Instant) LeaseState {
	if end.Before(l.end) {
		return l
	}
	// An extension that was sent after both the pause and the cutoff of an epoch does the work of
	// any further restoration there, so that epoch needs no record any more.
	isSettled := func(r answeredEpoch) bool { return !start.Before(max(r.PauseEnd, r.cutoff())) }
	l.start, l.end, l.answered = start, end, slices.DeleteFunc(slices.Clone(l.answered), isSettled)
	return l
}

// WithRestoreReply returns l after e has answered a restoration, whatever the answer was. e may be
// nil. sent is when the request was made, and covered is the end of the term for
// which the request has set or extended the key.
func (l LeaseState) WithRestoreReply(e *Epoch, covered, sent clock.Instant) LeaseState {
	if e == nil {
		return l
	}
	r, i := answeredEpoch{e, covered, !sent.Before(e.PauseEnd)}, l.indexOf(e)
	if i >= 0 {
		r.end, r.afterPause = max(r.end, l.answered[i].end), r.afterPause || l.answered[i].afterPause
		l.answered = slices.Replace(slices.Clone(l.answered), i, i+1, r)
	} else if l.MayBeLostIn(e) {
		l.answered = append(slices.Clip(l.answered), r)
	}
	return l
}

// aofLag is the most by which an append-only file is taken to lag. Even a power failure costs two
// seconds at most, unless appendfsync is off.
const aofLag = 5 * time.Second

// HasKept reports whether the data of e includes a grant that was confirmed at the given time. If the
// key is missing then, it was deleted or flushed before the restart, and must not come back.
//
// For example, a lock is granted at 80 s, the server answers its last poll at 100 s, and it starts
// again with an append-only file. That file has all writes from before 95 s. If it is in fact an old
// backup, the holder loses its lease, but is told so within the pause.
func (e *Epoch) HasKept(granted clock.Instant) bool {
	return e.Loaded == AOF && granted.Before(e.keptBefore)
}

// counterRetention is the least time for which a fencing counter outlives its lease. It is
// FENCE_RETENTION_MS in lib/retention.lua.
const counterRetention = 4 * time.Minute

// MaxRestoreAge returns the age from which e takes no key back. The age counts from the start of
// the server, or from the marker of its promotion.
//
// On an older epoch, another holder may have come and gone without a trace. The first holder must
// then learn that its lease was broken. With fencing, the other holder's counter is such a trace for
// four minutes. Without fencing, only the pause rules out another holder. A promotion whose marker
// was rejected has no known age, and takes no key back at all.
func (e *Epoch) MaxRestoreAge(hasFencing bool) time.Duration {
	switch {
	case e.IsUndated():
		return 0
	case hasFencing:
		return counterRetention
	}
	return e.pause()
}
