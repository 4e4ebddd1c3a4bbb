package distlock

import (
	"cmp"
	"context"
	"slices"

	"github.com/lilith/distlock/internal/advice/wording"
)

// A Severity says what a [Finding] means for the locks.
type Severity uint8

// The severities, the worst one first.
const (
	Unsafe Severity = iota // two processes can hold one lock, or locks do not work, until the setting is changed
	Risky                  // a server is out of service, or one more event, such as a restart, can give a lock two owners
	Advice                 // locks work, but, for example, two events would lose them, or something is not verified
)

func (s Severity) String() string {
	names := [...]string{"unsafe", "risky", "advice"}
	return names[min(int(s), len(names)-1)]
}

// MarshalText implements [encoding.TextMarshaler].
func (s Severity) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// A Finding is a fault in the deployment, found by [Locker.Check].
type Finding struct {
	Severity Severity
	Node     string // as in Vote; "" if it concerns all
	Problem  string // what Check has found
	Remedy   string // what to do about it, with the name of the setting if there is one
	Server   string // as in Vote; "" if it concerns all

	// ID names the kind of finding, such as "no-persistence". It never changes, unlike the texts, so compare it to
	// accept a known risk. The manual lists the ids in docs/findings.md.
	ID string
}

func (f Finding) String() string {
	s := f.Severity.String() + ": "
	if f.Node != "" {
		s += cmp.Or(f.Server, f.Node) + ": "
	}
	return s + f.Problem + wording.Tag(f.ID) + ": " + f.Remedy
}

// Check looks at the nodes and their settings for what would make a lock unsafe or unavailable. It
// returns the worst findings first, and none for a sound deployment.
//
// Check takes a lock of its own under Config.KeyPrefix on each server, also on each master of a
// Cluster and each shard of a Ring, and removes its keys afterwards. What it cannot read is a
// finding, and a server that does not answer is a [Risky] one. Such a server costs a few seconds.
// Check returns when ctx ends, and after ten seconds at the latest, whatever the client's timeouts.
//
// The trial lock starts a [Config].FailoverGuard, whose marker key stays in Redis. An [Advice] says
// when locks with this Config resume. Check does not store the length of its guard, so other
// processes do not wait for that. If another process has stored a guard that delays locks for longer
// than this Config would, the finding is [Risky], and its remedy says how to shorten that guard.
// Without a guard, the trial lock leaves the recovery's marker key on a master that has been promoted.
//
// On a quorum, Check sits out the pause of a node that has just started, and counts the trial locks as a call
// would. A [Risky] finding says if a restart keeps the nodes from granting locks, or would if another node stopped.
//
// If no server answers, Check fails with [ErrUnavailable].
func (l *Locker) Check(ctx context.Context) ([]Finding, error) {
	if err := l.check(ctx, "a key"); err != nil { // the Store chooses the key
		return nil, err
	}
	findings, err := l.store.Check(ctx, l.cfg)
	slices.SortStableFunc(findings, func(a, b Finding) int { return cmp.Compare(a.Severity, b.Severity) })
	return findings, err
}
