package node

import (
	"cmp"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/scripts"
)

// A reader's lease has scripts of its own, with the answers of those for a writer. So acquire, extend
// and release serve both. They choose the script by the request's Shared, or by the token where the
// clean-up knows nothing else.

// passOf returns the argument of share.lua that may let the reader of req pass waiting writers.
func passOf(req *backend.AcquireRequest) string {
	if req.Overtake {
		return scripts.Overtake
	}
	return cmp.Or(req.Waiter, scripts.None)
}

// Announce records for req.TTL that the reader or writer req.Waiter waits for the lock. If req.TTL is 0,
// it removes the record.
func Announce(req *backend.AnnounceRequest) *Call {
	waiting, as := scripts.WritersKey(req.Key), scripts.AsWriter
	if req.Shared {
		waiting, as = scripts.ReadersKey(req.Key), scripts.AsReader
	}
	if req.TTL > 0 {
		return &Call{op: &announce{scripts.Announce.EvalOn(waiting, req.Waiter, millis(req.TTL))}, limits: limitsOf(req.Limits)}
	}
	keys := []string{waiting, req.Key}
	if req.Wake {
		keys = append(keys, scripts.QueueKey(req.Key))
	}
	return &Call{op: &withdraw{announce{scripts.Withdraw.Eval(keys, req.Waiter, as)}}, limits: limitsOf(req.Limits)}
}

type announce struct{ base scripts.Eval }

func (a *announce) eval(*Node) scripts.Eval { return a.base }

func (*announce) parse(_ *Exchange, answer any) Reply { return parseOwnership(answer) }

type withdraw struct{ announce }

// split removes the record, and then the reservation.
func (*withdraw) split(x *Exchange, e scripts.Eval) (any, error) {
	_, first := x.run(e.OnFirstKey())
	answer, second := x.run(scripts.Withdraw.EvalOn(e.Keys()[1], e.Args()...))
	return answer, cmp.Or(first, second)
}
