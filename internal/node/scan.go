package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/retry"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/transport"
)

const (
	scanCount = "1000" // keys that one SCAN visits, in about a millisecond

	// recognizeBatch is how many keys a scan asks about at once. They fit into the first window
	// of a server, so a renewal waits for about one round trip.
	recognizeBatch = 128
)

// Scan returns the keys that begin with req.Prefix, and those of their permits, if they have the form of
// a lock. It searches all masters of the node. A key may come more than once. The reply is Granted if
// the keys are complete; otherwise there are none.
//
// If inspected is not nil, Scan also reads the state of each lock that has one owner, as far as that takes no
// further request. It calls inspected with the key and the reply that [Inspect] would get, and does not return that key.
func (n *Node) Scan(ctx context.Context, req *backend.ListRequest, inspected func(string, Reply)) ([]string, Reply) {
	began := time.Now()
	s := scan{node: n, prefix: req.Prefix, limits: limitsOf(req.Limits), inspected: inspected}
	reply := s.run(ctx)
	reply.Latency = time.Since(began)
	if reply.Outcome != backend.Granted {
		return nil, reply
	}
	return s.found, reply
}

// A scan is one call of Scan. Its steps return a reply that is Granted if they succeed.
type scan struct {
	node   *Node
	prefix string
	limits limits

	inspected func(string, Reply) // nil if the scan does not read the state of locks

	outer string   // what the client's hooks put before each key
	found []string // as the Locker names them
}

func (s *scan) run(ctx context.Context) Reply {
	n := s.node
	if n.client.Kind == transport.Unknown {
		return rejection(fmt.Errorf("a %s may spread keys over servers that SCAN would miss "+
			"(give a go-redis client, or a struct that embeds one)", n.client.Type))
	}
	// Hooks rename the keys of scripts, so a script shows what to scan for.
	trial := n.Do(ctx, &Call{op: recognize{key: s.prefix}, limits: s.limits})
	if trial.Outcome != backend.Granted {
		return trial
	}
	var isPrefixed bool
	if s.outer, isPrefixed = strings.CutSuffix(trial.Details().storedKey, s.prefix); !isPrefixed {
		return rejection(errors.New("a hook of the client renames keys other than by a prefix, so SCAN cannot find them"))
	}
	masters, err := n.masters(ctx, s.limits)
	if err != nil {
		return n.failed(err, s.prefix)
	}
	for _, master := range masters {
		if reply := s.scanMaster(ctx, master); reply.Outcome != backend.Granted {
			return reply
		}
	}
	return Reply{Outcome: backend.Granted}
}

func rejection(err error) Reply { return Reply{Rejected: true, Err: err} }

func (s *scan) scanMaster(ctx context.Context, master transport.Server) Reply {
	wanted, plain := scripts.Pattern(s.outer, s.prefix), scripts.Pattern("", s.prefix)
	for cursor, pattern := "0", wanted; ; {
		p := new(page)
		reply := s.node.Do(ctx, &Call{op: p, limits: s.limits, direct: &transport.Direct{
			Server: master, Key: s.prefix, Words: []any{"scan", cursor, "match", pattern, "count", scanCount},
		}})
		switch {
		case reply.Outcome != backend.Granted:
			if s.node.client.IsSharded() {
				reply.Err = fmt.Errorf("SCAN on %s: %w", transport.WithoutLogin(master.Addr()), reply.Err)
			}
			return reply
		case p.pattern != wanted && pattern != plain:
			pattern = plain // the hook adds its prefix to patterns, too
			continue
		case p.pattern != wanted:
			return rejection(errors.New("a hook of the client changes the pattern of SCAN, but not as it renames keys"))
		}
		for batch := range slices.Chunk(s.ownNames(p.keys), recognizeBatch) {
			if reply := s.keepLocks(ctx, batch); reply.Outcome != backend.Granted {
				return reply
			}
		}
		if cursor = p.next; cursor == "0" {
			return reply
		}
	}
}

// ownNames returns the stored keys that belong to a lock with the prefix, as the Locker names them.
func (s *scan) ownNames(stored []string) (keys []string) {
	for _, key := range stored {
		name, isOwn := strings.CutPrefix(key, s.outer)
		if _, _, hasPrefix := scripts.LockOf(name, s.prefix); isOwn && hasPrefix {
			keys = append(keys, name)
		}
	}
	return keys
}

// keepLocks adds the keys that have the form of a lock to s.found. Each key has a script of its own,
// because the keys are in different slots, also behind the proxy of a hosted service.
func (s *scan) keepLocks(ctx context.Context, keys []string) Reply {
	replies := doAll(ctx, len(keys), nil, func(i int, answer func(Reply)) *Exchange {
		return s.node.Start(ctx, &Call{op: recognize{keys[i], s.inspected != nil}, limits: s.limits}, answer)
	})
	for i, reply := range replies {
		switch {
		case reply.Outcome == backend.Refused:
			s.inspected(keys[i], reply)
		case reply.Rejected && s.inspected != nil: // The user may lack the permission for the companions of other data.
			s.inspected = nil
			return s.keepLocks(ctx, keys[i:])
		case reply.Outcome != backend.Granted:
			return reply
		case !reply.Absent:
			s.found = append(s.found, keys[i])
		}
	}
	return Reply{Outcome: backend.Granted}
}

// recognize asks whether a key has the form of a lock. The reply is Granted, and Absent unless it has.
// If the state of the lock comes with the answer, the reply is that of [Inspect], and so Refused.
type recognize struct {
	key       string
	withState bool
}

func (r recognize) eval(*Node) scripts.Eval {
	if r.withState {
		return scripts.Recognize.Eval([]string{r.key, scripts.FenceKey(r.key), scripts.SuccessKey(r.key)}, scripts.None)
	}
	return scripts.Recognize.EvalOn(r.key, scripts.None)
}

// split leaves out the state.
func (recognize) split(x *Exchange, e scripts.Eval) (any, error) { return x.run(e.OnFirstKey()) }

func (r recognize) parse(x *Exchange, answer any) Reply {
	fields, _ := answer.([]any)
	if _, hasOwner := scripts.At[string](fields, 0); hasOwner && r.withState {
		return new(inspect).parse(x, answer)
	}
	isLock, hasVerdict := scripts.At[int64](fields, 0)
	stored, hasName := scripts.At[string](fields, 1)
	if !hasVerdict || !hasName {
		return unexpected(answer)
	}
	return Reply{Outcome: backend.Granted, Absent: isLock != 1, details: &Details{storedKey: stored}}
}

// A page is one SCAN, which is a [transport.Direct] and no script. Its fields may be read after a
// reply that is Granted.
type page struct {
	keys    []string
	next    string // cursor
	pattern string // as the client's hooks left it
}

func (*page) eval(*Node) scripts.Eval { return scripts.Eval{} }

func (p *page) parse(_ *Exchange, answer any) Reply {
	fields, _ := answer.([]any)
	next, hasNext := scripts.At[string](fields, 0)
	keys, isValid := scripts.At[[]any](fields, 1)
	p.next, p.keys = next, make([]string, len(keys))
	for i := 0; i < len(keys) && isValid; i++ {
		p.keys[i], isValid = keys[i].(string)
	}
	if !hasNext || !isValid {
		return Reply{Err: fmt.Errorf("unexpected answer of SCAN: %v", answer)}
	}
	return Reply{Outcome: backend.Granted}
}

func (p *page) finish(x *Exchange, reply Reply) Reply {
	if reply.Outcome == backend.Granted {
		p.pattern = x.storedKey(0) // the pattern is where a script has its first key
	}
	return reply
}

// masters returns each server that may have keys. It waits until ctx ends, and for as
// long as a request with these limits would. Callers share one question to a Cluster, so a server that
// hangs costs one goroutine.
func (n *Node) masters(ctx context.Context, l limits) ([]transport.Server, error) {
	if n.client.Kind != transport.Cluster {
		return n.client.Masters(ctx) // does not block
	}
	majorityTimeout := min(l.majorityTimeout, n.client.ReadTimeout(nil))
	timer := time.NewTimer(max(retry.LongestWait(l.timeout), majorityTimeout))
	defer timer.Stop()
	select {
	case res := <-n.mastersCall.DoChan("", func() (any, error) { return n.client.Masters(context.WithoutCancel(ctx)) }):
		return res.Val.([]transport.Server), res.Err
	case <-timer.C:
		timeout := &transport.TimeoutError{Missing: transport.NoAnswer, Limit: max(l.timeout, majorityTimeout)}
		return nil, fmt.Errorf("%w to the request for the Cluster's masters", timeout)
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}
