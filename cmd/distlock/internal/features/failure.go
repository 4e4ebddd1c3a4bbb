package features

import (
	"cmp"
	"errors"
	"slices"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/advice/remedy"
	"github.com/lilith/distlock/internal/health"
	"github.com/lilith/distlock/internal/node"
	"github.com/lilith/distlock/internal/transport"
)

// The text of an error may have an address, a user or a key. So the table repeats only these words of it.
var (
	knownCommands = []string{
		"EVAL", "EVALSHA", "GET", "SET", "DEL", "EXISTS", "PTTL", "PEXPIRE", "TIME", "INFO", "LASTSAVE", "WAIT", "SCAN",
		"ZADD", "ZREM", "ZRANGE", "ZSCORE",
	}
	knownCodes = []string{
		"NOAUTH", "WRONGPASS", "READONLY", "OOM", "LOADING", "BUSY", "MISCONF", "NOREPLICAS", "MASTERDOWN",
		"CLUSTERDOWN", "MOVED", "TRYAGAIN", "CROSSSLOT", "WRONGTYPE",
	}
)

// errNoTakeover is the end of a trial whose standby was still refused. The leader's release may hang, or have no effect.
var errNoTakeover = errors.New("no standby took over in time after the leader had stopped")

// describe returns the cause of a failed call, in words that are fit for the public.
func describe(err error) string {
	cause := causeOf(err)
	code := slices.IndexFunc(knownCodes, func(code string) bool { return transport.HasCode(cause, code) })
	switch command := remedy.RefusedCommand(cause); {
	case errors.Is(err, errNoTakeover):
		return errNoTakeover.Error()
	case isUnanswered(err):
		return "the server did not answer in time, or could not be reached"
	case errors.Is(err, distlock.ErrHeld):
		return "a lock that should have been free was refused"
	case errors.Is(err, distlock.ErrLost) && !transport.IsAnswer(cause):
		return "a lease was lost"
	case errors.Is(cause, health.ErrGuardLacksReplicas):
		return "the failover guard does not start, because replicas are missing"
	case errors.Is(cause, health.ErrFailoverGuard):
		return "the trial lock has not started the failover guard"
	case remedy.IsUnconfirmed(cause):
		return "too few replicas confirmed a write"
	case remedy.IsPermissionError(cause):
		return "a permission is missing"
	case code >= 0:
		return "the server answered with the error " + knownCodes[code]
	case slices.Contains(knownCommands, command):
		return "the server refuses the command " + command
	case remedy.IsRefusedCommand(cause):
		return "the server refuses a command"
	case transport.IsAnswer(cause):
		return "the server answered with an error"
	}
	return "the request was rejected"
}

// isUnanswered reports whether err is that of a request which may still hang.
func isUnanswered(err error) bool {
	results := []error{
		distlock.ErrHeld, distlock.ErrLost, distlock.ErrRejected, distlock.ErrInvalidArgument, health.ErrFailoverGuard,
	}
	return err != nil && !transport.IsAnswer(causeOf(err)) &&
		!slices.ContainsFunc(results, func(result error) bool { return errors.Is(err, result) })
}

// isPermanent reports whether err is an answer of a server that will not change by itself.
func isPermanent(err error) bool {
	cause := causeOf(err)
	return transport.IsAnswer(cause) && !remedy.IsUnconfirmed(cause) && !node.IsTransient(cause)
}

// causeOf returns the error of a node that is why a call has failed, or else err. On a quorum, a node that has
// answered tells more than one that is down.
func causeOf(err error) error {
	var unanswered error
	for _, v := range votesOf(err) {
		if transport.IsAnswer(v.Err) {
			return v.Err
		}
		unanswered = cmp.Or(unanswered, v.Err)
	}
	return cmp.Or(unanswered, err)
}

func votesOf(err error) []distlock.Vote {
	if e, is := errors.AsType[*distlock.AcquisitionError](err); is {
		return e.Votes
	}
	if e, is := errors.AsType[*distlock.OperationError](err); is {
		return e.Votes
	}
	if e, is := errors.AsType[*distlock.InvalidLockError](err); is {
		return e.Votes
	}
	return nil
}
