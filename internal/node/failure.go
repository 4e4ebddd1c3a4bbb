package node

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/redis/go-redis/v9"
)

// failed is the reply of a request that ended with an error.
func (n *Node) failed(r *Request) Reply {
	err, full := r.err, n.poolIsFull()
	reply := Reply{Rejected: isPermanent(err), Err: err}
	switch {
	case isAnswer(err): // the scripts change nothing before they may fail
	case !r.isWritten() && isTimeout(err) && full:
		reply.Err = fmt.Errorf("no free connection within %v: the program itself uses all %d of the client's pool; raise its PoolSize",
			r.call.timeout, n.client.(*redis.Client).Options().PoolSize)
	case !r.isWritten() && isTimeout(err):
		reply.Err = fmt.Errorf("no connection within %v", r.call.timeout) // err may be "context canceled", which misleads
	case isTimeout(err):
		reply.Err = fmt.Errorf("no answer within %v", r.call.timeout)
	}
	reply.Err = n.explain(reply.Err, r.call.key)
	reply.MaySet = r.isWritten() && !isAnswer(err)
	return reply
}

// isAnswer reports whether err is Redis's own answer.
func isAnswer(err error) bool {
	var answer redis.Error
	return errors.As(err, &answer)
}

// passing has the errors of Redis that pass without a change of the server, the client's settings
// or the key (redis.io; src/server.c, createSharedObjects).
var passing = map[string]bool{
	"LOADING":     true, // it reads its data
	"TRYAGAIN":    true, // a Cluster moves the slot
	"ASK":         true,
	"CLUSTERDOWN": true,
	"MASTERDOWN":  true,
	"READONLY":    true, // a failover is under way, or the client leads to a replica
	"MISCONF":     true, // it cannot save its data
	"OOM":         true,
	"BUSY":        true, // a script runs for long
	"NOREPLICAS":  true,
	"NOTREADY":    true,
}

// isPermanent reports whether Redis answered with an error that the same request will meet again. All
// are, except those that are known to pass.
func isPermanent(err error) bool {
	if !isAnswer(err) {
		return false
	}
	text := err.Error()
	if strings.HasPrefix(text, "ERR max number of clients") || isSlotMoving(err) {
		return false
	}
	return !slices.ContainsFunc(codes(text), func(code string) bool { return passing[code] })
}

// codes returns what may be codes in the text of an error of Redis. Redis 6 and older put the error of a script's
// command behind words of their own.
func codes(text string) []string {
	parts := strings.Split(text, ": ")
	for i, part := range parts {
		parts[i], _, _ = strings.Cut(strings.TrimPrefix(part, "-"), " ")
	}
	return parts
}
