package twin

import (
	"fmt"
	"strings"
	"time"
)

// A Node is one Redis node. It is not safe for concurrent use.
type Node struct {
	// Published, if not nil, is called for each message that is published, and returns the
	// number of receivers.
	Published func(channel, message string) (receivers int)

	Unlisted  int // connections that INFO counts as replicas, but gives no line; see also SetReplicas
	Sentinels int // subscribers of HelloChannel

	// Loaded is how many keys INFO reports as loaded at the start. Restart sets it.
	Loaded int

	HasLog       bool // INFO reports an append-only file
	HasLoadedLog bool // and that the node has found one at its start

	keys  keyspace
	saved *keyspace // by Snapshot

	runID   string
	started int64 // in s since the epoch, by the node's clock

	replication replication

	cached  map[string]*program // the script cache, by SHA-1
	down    bool
	failure *Failure

	commands int
}

// New returns an empty node that starts at now, which is the reading of the node's clock since the
// Unix epoch. runID is its first run_id and must have only letters and digits.
func New(runID string, now time.Duration) *Node {
	for _, r := range runID {
		if (r < '0' || r > '9') && (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') {
			panic(fmt.Sprintf("twin: run_id %q: use only letters and digits", runID))
		}
	}
	n := &Node{keys: newKeyspace()}
	n.start(runID, now)
	return n
}

// Do runs a command at now, by the node's clock. args are those of a go-redis command, with its
// name first; they are neither changed nor kept. The reply has the types of go-redis: int64, string
// or []any, and the error redis.Nil for no value. An [Error] is a reply of the node. An error of
// another type is [ErrDown] or a misuse of this package.
func (n *Node) Do(now time.Duration, args []any) (any, error) {
	if n.down {
		return nil, ErrDown
	}
	if len(args) == 0 {
		return nil, fmt.Errorf("twin: a command without a name")
	}
	name, isString := args[0].(string)
	if !isString {
		return nil, fmt.Errorf("twin: a command named by a %T", args[0])
	}
	if name != "evalsha" && name != "eval" { // the usual ones need no conversion
		name = strings.ToLower(name)
	}
	if n.failure != nil && n.failure.Stops == ByName {
		if text := n.failure.refuses(name, reads, false); text != "" {
			if n.failure.Long != "" && len(args) > 10 {
				text = n.failure.Long
			}
			return nil, Error(text)
		}
	}
	if name == "evalsha" || name == "eval" {
		return n.eval(now, name, args)
	}
	return n.plain(now, name, args[1:])
}

// Commands returns how many commands the node has run for clients and scripts. Scripts do not count.
func (n *Node) Commands() int { return n.commands }

// eval is EVALSHA and EVAL.
func (n *Node) eval(now time.Duration, name string, args []any) (any, error) {
	if len(args) < 3 {
		return nil, Error("ERR wrong number of arguments for '" + name + "' command")
	}
	keys, err := countKeys(args)
	if err != nil {
		return nil, err
	}
	which, _ := args[1].(string)
	p := n.cached[which]
	if name == "eval" {
		if p, err = n.load(which); err != nil {
			return nil, err
		}
	}
	if p == nil {
		return nil, errNoScript
	}
	return sharedInterpreter().run(n, now, p, args[3:3+keys], args[3+keys:])
}

// load adds a script to the node's cache.
func (n *Node) load(source string) (*program, error) {
	p, err := sharedInterpreter().compile(source)
	if err == nil {
		n.cached[p.sha] = p
	}
	return p, err
}

func countKeys(args []any) (int, error) {
	keys, isInt := args[2].(int)
	if !isInt {
		s, _ := text(args[2])
		i, ok := integer(s)
		if !ok {
			return 0, errNoInteger
		}
		keys = int(i)
	}
	switch {
	case keys > len(args)-3:
		return 0, Error("ERR Number of keys can't be greater than number of args")
	case keys < 0:
		return 0, Error("ERR Number of keys can't be negative")
	}
	return keys, nil
}
