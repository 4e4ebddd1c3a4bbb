package node

import (
	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/scripts"
)

// recognize asks whether a key has the form of a lock. The reply is Granted, and Held if it has.
type recognize struct{ key string }

func (r recognize) eval(*Node) scripts.Eval { return scripts.Recognize.EvalOn(r.key, "") }

func (recognize) parse(_ *Node, answer any) Reply {
	fields, _ := answer.([]any)
	isLock, hasVerdict := at[int64](fields, 0)
	stored, hasName := at[string](fields, 1)
	if !hasVerdict || !hasName {
		return unexpected(answer)
	}
	return Reply{Outcome: distlock.Granted, Held: isLock == 1, storedKey: stored}
}
