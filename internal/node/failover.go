package node

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/advice/remedy"
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/health"
	"github.com/lilith/distlock/internal/lease"
	"github.com/lilith/distlock/internal/scripts"
)

// A failoverGuard keeps a new master from granting locks until the leases that it may have lost are over. The
// server decides by a marker that all processes share, so this process keeps no state: see lib/failover.lua.
//
// design/guards.md has the rule and its proof. These are the finer points:
//
//   - A process with a longer guard stores that guard only if it asks before the stored one is
//     over. Later it waits alone, or one process could stop the locks of all others at any time. A
//     guard that is over does not pass to the next master's marker, or it could never be lowered.
//   - The trial lock of Check protects no lease, so it never stores its own guard. It keeps a
//     stored guard that is not over, and otherwise writes 0. The first process that finds a 0
//     stores its guard, however late it comes.
//   - Replicas with equal addresses count twice, because replicas behind NAT may share one.
//   - If INFO counts replicas but lists none, a service may hide the lines, or a master without
//     replicas may be migrating a slot. Warnings and Check believe such a count, but the guard does
//     not: see startGuard.
//   - If MinReplicas makes no majority of the connected servers, the vote on a grant or an
//     extension has a Warning. No lock is refused, because a service may add a replica for a while
//     during maintenance.
//   - Only an attempt starts the guard, so waiters must keep asking. After a failure, or if
//     replicas are missing, a waiter without a limit on its retries asks again within 0.9 s, unless
//     the program has set a delay. During the guard it asks at the end, and about every 1.7 s in
//     case the master changes again. It does not subscribe meanwhile.
type failoverGuard struct {
	length   time.Duration // 0 for none
	replicas int           // that make a majority with the master
	prefix   string
	marker   string
}

func failoverGuardOf(cfg distlock.Config) failoverGuard {
	prefix := strings.Clone(cfg.KeyPrefix) // The program may reuse the bytes of its own string.
	return failoverGuard{cfg.FailoverGuard, cfg.MinReplicas, prefix, scripts.GuardKey(prefix, cfg.MinReplicas)}
}

// FailoverGuard returns for how long a new master grants no lock.
func (n *Node) FailoverGuard() time.Duration { return n.failover.length }

// addTo returns e with the marker of lib/failover.lua, and with its arguments at the given place.
func (g failoverGuard) addTo(e scripts.Eval, place int, isTrial bool) scripts.Eval {
	length := millis(g.length)
	if isTrial {
		length = "-" + length
	}
	return e.WithKey(g.marker).From(place, length, strconv.Itoa(g.replicas))
}

// slotIsMoving stands in for the answer of a script that cannot see both the lock and the marker.
var slotIsMoving = []any{"moving", int64(0)}

// parse returns the reply to an answer, and true if that is an abstention.
func (g failoverGuard) parse(answer any) (Reply, bool) {
	fields, _ := answer.([]any)
	number, hasNumber := scripts.At[int64](fields, 1)
	length := max(g.length, time.Duration(scripts.Number(fields, 2))*time.Millisecond)
	reply, kind, why := Reply{Outcome: backend.Abstained}, health.ErrFailoverGuard, ""
	switch state := scripts.Text(fields, 0); {
	case length == 0 || !hasNumber:
		return Reply{}, false
	case state == "guarded":
		reply.VotesIn = remaining(number)
		why = fmt.Sprintf("%s; locks resume in %v", mayLackLeases, reply.VotesIn.Round(time.Millisecond))
	case state == "idle":
		why = fmt.Sprintf("%s; locks resume %v after the next attempt", mayLackLeases, length)
	case state == "unlisted":
		reply.details = &Details{unstartedGuard: length, storedKey: scripts.Text(fields, 3)}
		fallthrough
	case state == "alone":
		kind = health.ErrGuardLacksReplicas
		why = fmt.Sprintf("this master has %d of %d replicas; locks resume %v after the first attempt that finds them",
			number, g.replicas, length)
	case state == "moving":
		kind = health.ErrGuardedSlotMoves
		why = fmt.Sprintf("the Cluster is moving the slot; locks resume %v after that", length)
	default:
		return Reply{}, false
	}
	own := lease.WholeMillis(g.length)
	if own > 0 && length > own {
		why = fmt.Sprintf("another process has stored that time in the key %q, so it applies instead of %v; %s", g.marker, own, why)
	}
	reply.Err = fmt.Errorf("%w of %v: %s", kind, length, why)
	if cmp.Or(reply.VotesIn, length) > cmp.Or(own, remedy.LongGuard) { // Otherwise a new guard would end no sooner.
		reply.Err = &remedy.Error{Err: reply.Err, Remedy: remedy.ForStoredGuard(g.marker)}
	}
	return reply, true
}

const mayLackLeases = "this master is new, has lost data, or has not seen this key prefix before"

func (r *Reply) needsGuardStarted() bool { return r.Details().unstartedGuard > 0 }

// startGuard starts the guard of a master that lists no replicas, if enough of them confirm a write: see
// start_guard.lua. Otherwise it returns reply. It never grants a lock.
func (x *Exchange) startGuard(reply Reply) Reply {
	if !reply.needsGuardStarted() {
		return reply
	}
	g := x.node.failover
	marker := g.marker
	if x.node.client.IsSharded() {
		marker = reply.details.storedKey // See keyForReplicas.
	}
	res := x.step(scripts.StartGuard.EvalOn(marker, scripts.None), x.replicas(0))
	if id, _ := res.Value.(string); res.Err == nil {
		res.Value, res.Err = x.run(scripts.StartGuard.EvalOn(g.marker, id))
	}
	switch {
	case res.Err != nil && !errors.Is(res.Err, health.ErrUnconfirmed):
		return x.failed(res.Err)
	case res.Value != int64(1):
		return reply
	}
	length := reply.details.unstartedGuard.Milliseconds()
	started, _ := g.parse([]any{"guarded", length, length})
	return started
}

type inspectGuard struct {
	failoverGuard
	keys []string
}

// InspectGuard reads the failover guard of cfg for req.Key, and does not start it. If cfg.FailoverGuard is 0, the guard is
// that of the marker. The reply is Abstained or Granted, as that to an attempt would be.
func InspectGuard(req *backend.InspectRequest, cfg distlock.Config) *Call {
	i := inspectGuard{failoverGuard: failoverGuardOf(cfg)}
	i.keys = []string{i.marker}
	if scripts.HashTag(cfg.KeyPrefix) != cfg.KeyPrefix { // Otherwise the two keys may be in different slots.
		i.keys = append(i.keys, scripts.TombstoneKey(req.Key, ""))
	}
	return &Call{op: i, limits: limitsOf(req.Limits)}
}

func (i inspectGuard) eval(*Node) scripts.Eval {
	return scripts.InspectGuard.Eval(i.keys, millis(i.length), strconv.Itoa(i.replicas))
}

func (i inspectGuard) parse(_ *Exchange, answer any) Reply {
	fields, _ := answer.([]any)
	used, hasUsed := scripts.At[int64](fields, 3)
	if !hasUsed {
		return unexpected(answer)
	}
	reply, abstains := i.failoverGuard.parse(answer)
	if !abstains {
		reply = Reply{Outcome: backend.Granted}
	}
	reply.details = &Details{IsUsed: used == 1, LacksTime: used == 1 && fields[2] == int64(0)}
	return reply
}

// split reads the marker alone. Whatever that says, a guard grants no lock while the slot moves.
func (inspectGuard) split(x *Exchange, e scripts.Eval) (any, error) {
	answer, err := x.run(e.OnFirstKey())
	if fields, _ := answer.([]any); len(fields) > len(slotIsMoving) {
		answer = slices.Concat(slotIsMoving, fields[len(slotIsMoving):])
	}
	return answer, err
}
