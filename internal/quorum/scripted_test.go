package quorum_test

import (
	"context"
	"encoding"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/quorum"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/internal/transport"
)

// A scriptedNode is a hook that answers in place of a server, on virtual time, and logs what it is asked.
type scriptedNode struct {
	redistest.IdleHook

	mu        sync.Mutex
	answers   []answer // in order; after them it agrees at once
	asked     []string
	busyUntil time.Time
}

type answer struct {
	value any // an error breaks the connection, unless it is one of Redis
	after time.Duration
}

const (
	ms   = time.Millisecond
	hour = time.Hour
)

var (
	agrees    = answer{int64(1), ms}
	lacksKey  = answer{int64(0), ms}
	abstains  = answer{[]any{"abstained", int64(0), "c0ffee", int64(1)}, ms}
	breaks    = answer{io.EOF, ms}
	unreached = answer{errNoRoute, ms}
	hangs     = answer{io.EOF, hour}
)

// errNoRoute fails a request before it is written.
var errNoRoute = errors.New("no route to host")

// heldBy is a refusal that comes after the grants of other nodes.
func heldBy(token string, left time.Duration) answer {
	return answer{[]any{"refused", left.Milliseconds(), token}, 2 * ms}
}

func (a answer) at(after time.Duration) answer { return answer{a.value, after} }

func (n *scriptedNode) ProcessHook(redis.ProcessHook) redis.ProcessHook {
	return func(_ context.Context, cmd redis.Cmder) error {
		args := cmd.Args()
		a := n.next(args)
		if last, is := args[len(args)-1].(encoding.BinaryMarshaler); is && a.value != any(errNoRoute) {
			_, _ = last.MarshalBinary() // as go-redis does when it writes
		}
		time.Sleep(a.after)
		if err, failed := a.value.(error); failed {
			cmd.SetErr(err)
			return err
		}
		cmd.(interface{ SetVal(any) }).SetVal(a.value)
		return nil
	}
}

func (n *scriptedNode) ProcessPipelineHook(redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, cmds []redis.Cmder) error {
		for _, cmd := range cmds {
			_ = n.ProcessHook(nil)(ctx, cmd)
		}
		return nil
	}
}

// next logs a script with its token, whether it must leave a tombstone and whether it notifies.
func (n *scriptedNode) next(args []any) answer {
	n.mu.Lock()
	defer n.mu.Unlock()
	if strings.Contains(args[1].(string), "probe") { // It waits behind a slow answer, and passes a connection that hangs.
		return agrees.at(max(time.Until(n.busyUntil), 0) + ms)
	}
	words := make([]string, len(args))
	for i, arg := range args {
		words[i] = fmt.Sprint(arg)
	}
	all := []*scripts.Script{
		scripts.Acquire, scripts.Accept, scripts.Share, scripts.Extend, scripts.Release, scripts.Unshare, scripts.Complete, scripts.HandOver,
	}
	script := all[slices.IndexFunc(all, func(s *scripts.Script) bool { return s.SHA() == words[1] })]
	entry := script.Name + " " + strings.TrimPrefix(words[scripts.FirstKey+args[2].(int)], someID+"/")
	if slices.Contains(words, scripts.BuryAlways) {
		entry += " buries"
	}
	if script != scripts.HandOver && slices.Contains(words, scripts.QueueKey("k")) {
		entry += " notifies"
	}
	n.asked = append(n.asked, entry)
	if len(n.answers) == 0 {
		return agrees
	}
	a := n.answers[0]
	n.answers = n.answers[1:]
	if a.after < hour {
		n.busyUntil = time.Now().Add(a.after)
	}
	return a
}

// someID begins the values that must have the form of the library's own.
const someID = "6f1c0c1e-5b1a-4c57-9d0b-3a8f2e7d4c10"

// withScripted runs test on virtual time, with one node for each list of answers. It returns what each
// node was asked until all has come to rest.
func withScripted(t *testing.T, answers [][]answer, test func(*testing.T, *quorum.Store)) (asked []string) {
	nodes, clients := make([]*scriptedNode, len(answers)), make([]redis.UniversalClient, len(answers))
	for i := range nodes {
		nodes[i] = &scriptedNode{answers: answers[i]}
		clients[i] = clientWithHook(t, nodes[i])
	}
	redistest.Virtual(t, func(t *testing.T) {
		defer time.Sleep(3 * hour)
		test(t, quorum.New(transport.OfAll(clients...), distlock.Config{}))
	})
	for _, n := range nodes {
		asked = append(asked, strings.Join(n.asked, ", "))
	}
	return asked
}
