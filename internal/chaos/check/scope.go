package check

import (
	"cmp"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/scripts"
)

// This file says what a fault has hit: which nodes, which key, and for how long.

// withEffectiveFaults returns h without the faults that failed and changed nothing. One that failed
// halfway keeps only the nodes that it has changed.
func withEffectiveFaults(h *history.History) *history.History {
	effective := *h
	effective.Injections = nil
	for _, in := range h.Injections {
		if in.Err != "" {
			in.Node, in.Nodes = "", in.Changed
		}
		if in.Err == "" || len(in.Changed) > 0 {
			effective.Injections = append(effective.Injections, in)
		}
	}
	return &effective
}

// anyNode stands for a node that the records do not name.
const anyNode = ""

// nodesOf returns the nodes of a fault, or anyNode if it names none.
func nodesOf(in *history.Injection) []string {
	if len(in.Nodes) > 0 {
		return in.Nodes
	}
	return []string{in.Node}
}

// hitsNode reports whether a fault has hit the node, or may have.
func hitsNode(in *history.Injection, node string) bool {
	nodes := nodesOf(in)
	return node == anyNode || nodes[0] == anyNode || slices.Contains(nodes, node)
}

// lastChange returns the latest time at which a fault may have taken a key or moved a clock.
func lastChange(in *history.Injection) time.Duration { return cmp.Or(in.Applied, in.End) }

// MayHaveTaken reports whether a fault may have taken a key from a node, or shortened its life, in
// [from, to]. key is the name on the node.
func MayHaveTaken(in *history.Injection, node, key string, from, to time.Duration) bool {
	hasActed := in.Err == "" || slices.Contains(in.Changed, node)
	takesKeys := in.Breaks != "" || in.Row == history.ClockRate
	isOnKey := in.Key == "" || in.Key == key
	return hasActed && takesKeys && isOnKey && hitsNode(in, node) && in.Start <= to && lastChange(in) >= from
}

// A scope relates the faults of a history to its operations.
type scope struct {
	h         *history.History
	keys      map[string]bool // of all operations, with their prefixes
	addresses map[string]bool // that any client has asked
}

func scopeOf(h *history.History) scope {
	s := scope{h, make(map[string]bool), make(map[string]bool)}
	for _, asked := range h.Nodes {
		for _, address := range asked {
			s.addresses[address] = true
		}
	}
	for i := range h.Ops {
		s.keys[h.Ops[i].KeyPrefix+h.Ops[i].Key] = true
	}
	return s
}

// uses reports whether a client has used a node. Without a record of its nodes, it has used all.
func (s scope) uses(client, node string) bool {
	asked, hasAsked := s.h.Nodes[client]
	used, wasWatched := s.h.Used[client]
	isRecorded := hasAsked || wasWatched
	return !isRecorded || node == anyNode || slices.Contains(asked, node) || slices.Contains(used, node)
}

// usedNodes returns those nodes of a fault that the client has used.
func (s scope) usedNodes(in *history.Injection, client string) []string {
	if slices.ContainsFunc(nodesOf(in), s.isLabel) {
		return []string{anyNode}
	}
	return slices.DeleteFunc(slices.Clone(nodesOf(in)), func(node string) bool { return !s.uses(client, node) })
}

// isLabel reports whether a program has named the target of its own fault by something else than an address,
// such as "rack-a". The hooks know nodes only by their addresses, so it may stand for any of them.
func (s scope) isLabel(node string) bool {
	isTraced := s.h.Partial && len(s.h.Votes) > 0
	return isTraced && !s.addresses[node] && !strings.Contains(node, ":")
}

// hitsKey reports whether a fault has hit all keys, or the one that keyOf names for the lock of o.
func (s scope) hitsKey(in *history.Injection, o *history.Op, keyOf func(lock string) string) bool {
	return in.Key == "" || slices.ContainsFunc(s.lockNames(in, o), func(lock string) bool { return keyOf(lock) == in.Key })
}

// hitsLease reports whether a fault has hit the key that holds the lease of the acquisition o.
func (s scope) hitsLease(in *history.Injection, o *history.Op) bool {
	return s.hitsKey(in, o, func(lock string) string { return scripts.PermitKey(lock, o.Permit) })
}

// hitsLock reports whether a fault has hit the lock of o, one of its permits, or a companion of these.
func (s scope) hitsLock(in *history.Injection, o *history.Op) bool {
	belongsToAnother := IsCompanion(in.Key) || strings.Contains(in.Key, permitInfix)
	return in.Key == "" || slices.ContainsFunc(s.lockNames(in, o), func(lock string) bool {
		isBeside := belongsToAnother && strings.HasPrefix(in.Key, strings.TrimSuffix(scripts.FenceKey(lock), "fence"))
		return in.Key == lock || isBeside
	})
}

const permitInfix = ":distlock:permit:"

// lockNames returns the names that the lock of o may have on the nodes. The records may lack its prefix, or a hook
// of go-redis may add one. So the prefix may be whatever precedes the name in the key of the fault, up to a
// separator, unless that gives the name of another recorded lock.
func (s scope) lockNames(in *history.Injection, o *history.Op) []string {
	names := []string{o.KeyPrefix + o.Key}
	for i, c := range in.Key {
		if unicode.IsLetter(c) || unicode.IsDigit(c) || !strings.HasPrefix(in.Key[i+1:], names[0]) {
			continue
		}
		name := in.Key[:i+1] + names[0]
		_, afterTag, _ := strings.Cut(name, "}") // A companion begins with "{", or with a hash tag of its own.
		for _, guess := range []string{name, strings.TrimPrefix(name, "{"), afterTag} {
			if !s.keys[guess] {
				names = append(names, guess)
			}
		}
	}
	return names
}
