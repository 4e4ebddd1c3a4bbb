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
	Risky                  // a server is out of service, or one more event, such as a restart, can give a lock two holders
	Advice                 // locks work, but, for example, two events would lose them, or something is not verified
)

func (s Severity) String() string {
	names := [...]string{"unsafe", "risky", "advice"}
	return names[min(int(s), len(names)-1)]
}

// MarshalText implements [encoding.TextMarshaler].
func (s Severity) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// A Finding is a problem in the deployment that [Locker.Check] has found.
type Finding struct {
	Severity Severity
	Node     string // as in Vote; "" if the finding concerns all nodes
	Problem  string // what Check has found
	Remedy   string // what to do about it, with the name of the setting if there is one
	Server   string // as in Vote; "" if the finding concerns all nodes

	// ID names the kind of finding, such as "no-persistence". Unlike the texts it never changes, so
	// compare the ID to accept a known risk. docs/command.md#findings lists all of them.
	ID string
}

func (f Finding) String() string {
	s := f.Severity.String() + ": "
	if f.Node != "" {
		s += cmp.Or(f.Server, f.Node) + ": "
	}
	return s + f.Problem + wording.Tag(f.ID) + ": " + f.Remedy
}

// Check examines the Redis servers and their settings for anything that would make a lock unsafe or
// unavailable. It returns the worst findings first, and none for a sound deployment. If no server
// answers, it fails with [ErrUnavailable].
//
// A setting that Check cannot read is a finding too. A server that does not answer is a [Risky]
// finding, and costs a few seconds. Check returns when ctx is cancelled, and after ten seconds at
// the latest, whatever the client's timeouts are.
//
// Check takes a trial lock under Config.KeyPrefix on each server, including each master of a
// Cluster and each shard of a Ring. It removes the keys of that lock afterwards. The trial lock has
// these effects:
//
//   - It starts the delay of [Config].FailoverGuard, whose marker key stays in Redis. An [Advice]
//     says when locks with this Config resume. Check does not store the length of its own
//     FailoverGuard, so other processes do not wait for that length. If another process has stored
//     a longer delay than this Config has, the finding is Risky, and says how to shorten the delay.
//   - Without FailoverGuard or RestartGuard, it leaves the marker key of lock recovery on a master
//     that has been promoted.
//   - On a quorum, it waits for a node that has just started, and its votes count as those of any
//     call. A Risky finding says if a restart keeps the nodes from granting locks, or would do so
//     if another node stopped.
func (l *Locker) Check(ctx context.Context) ([]Finding, error) {
	if err := l.check(ctx, "a key"); err != nil { // the Store chooses the key
		return nil, err
	}
	findings, err := l.store.Check(ctx, l.cfg)
	slices.SortStableFunc(findings, func(a, b Finding) int { return cmp.Compare(a.Severity, b.Severity) })
	return findings, err
}
