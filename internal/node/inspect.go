package node

import (
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/scripts"
)

type inspect struct {
	key          string
	needsSuccess bool
}

// Inspect looks at the lock.
func Inspect(req *distlock.Request) *Call {
	return &Call{op: &inspect{req.Key, req.NeedsSuccess}, timeout: req.NodeTimeout}
}

func (i *inspect) eval(*Node) scripts.Eval {
	keys := []string{i.key, scripts.FenceKey(i.key), scripts.SuccessKey(i.key)}
	return scripts.Inspect.Eval(keys, flag(i.needsSuccess))
}

func (*inspect) parse(_ *Node, answer any) Reply {
	fields, _ := answer.([]any)
	owner, isOwner := at[string](fields, 0)
	left, isLeft := at[int64](fields, 1)
	counter, isCounter := at[int64](fields, 2)
	since, isSince := at[int64](fields, 3)
	if !isOwner || !isLeft || !isCounter || !isSince {
		return unexpected(answer)
	}
	reply := Reply{Outcome: distlock.Granted}
	if left != noKey {
		reply = refusal(owner, left)
		reply.Held = true
	}
	reply.Counter = counter
	if since >= 0 {
		reply.Succeeded = time.Duration(since+1) * time.Millisecond // which Redis may have rounded off
	}
	return reply
}

// split leaves out the counter, which might be that of a later owner.
func (i *inspect) split(r *Request, e scripts.Eval) (any, error) {
	answer, err := r.run(e.OnFirstKey())
	if fields, _ := answer.([]any); i.needsSuccess && err == nil && len(fields) > 0 {
		fields[len(fields)-1], err = r.run(scripts.Success.EvalOn(scripts.SuccessKey(i.key), ""))
	}
	return answer, err
}
