// Package health names the states of a Redis server, and the errors of one that grants no lock. It does not import
// go-redis, so the root package can use it.
package health

import (
	"errors"
	"fmt"
)

// A State says how a server has behaved lately. Time alone never improves it: a failure stays known until the
// server answers.
type State uint8

// The states.
const (
	Healthy     State = iota
	Failing           // the server replies with errors, such as LOADING or READONLY
	Hanging           // requests wait in vain: the server hangs, its connections are dead, or its replicas are missing
	Unreachable       // requests fail before their timeout: connections are refused or reset
)

// IsSilent reports whether the server has left its latest request unanswered.
func (s State) IsSilent() bool { return s >= Hanging }

// These errors are of a server that is well, but grants no lock.
var (
	// ErrFailoverGuard says that the server is within its failover guard.
	ErrFailoverGuard = errors.New("failover guard")

	// ErrGuardLacksReplicas is an ErrFailoverGuard whose time starts only when replicas connect.
	ErrGuardLacksReplicas = fmt.Errorf("%w", ErrFailoverGuard)

	// ErrGuardedSlotMoves is an ErrFailoverGuard whose time starts only when a Cluster has moved the slot.
	ErrGuardedSlotMoves = fmt.Errorf("%w", ErrFailoverGuard)

	// ErrJustStarted says that the server may have lost locks in a restart: see package recovery.
	ErrJustStarted = errors.New("the server has just started")

	// ErrJustPromoted says that it may have lost them in a failover.
	ErrJustPromoted = errors.New("the server has just become the master")

	// ErrMayBeReplaced says that another server may have become the master.
	ErrMayBeReplaced = errors.New("this master may have been replaced")

	// ErrOverloaded says that a request has not got its turn in time, because of the other requests of its process.
	ErrOverloaded = errors.New("other requests of this process go first")

	// ErrUnconfirmed says that too few replicas had confirmed a write when the wait for them ended.
	ErrUnconfirmed = errors.New("waiting for replicas to confirm the write")
)

// ErrUndecided says that the servers are split among callers, none of which is known to have got the lock.
var ErrUndecided = errors.New("the vote stayed split, and no caller is known to have got the lock")

// ErrNeverExpires says that the key of a lock has no expiry. It is a program's data, and no owner is at work.
var ErrNeverExpires = errors.New("the key never expires, so another program has set it")

// ErrKeyLost comes with a refusal in the name of a holder whose key the server has lost: see recovery.Sighting.
var ErrKeyLost = errors.New("the server has lost the key, but its holder may still be working")

// ErrEvicts is a warning about a server that has evicted keys, and whose policy lets it do so again.
var ErrEvicts = errors.New("the server evicts keys")

// ErrNotAwaited stands for the answer of a node that was not needed. It says nothing about that node.
var ErrNotAwaited = errors.New("its answer was not needed, because the other nodes decided")

// IsRecovering reports whether err says that the recovery keeps a server from granting a lock.
func IsRecovering(err error) bool {
	return errors.Is(err, ErrJustStarted) || errors.Is(err, ErrJustPromoted) || errors.Is(err, ErrMayBeReplaced)
}
