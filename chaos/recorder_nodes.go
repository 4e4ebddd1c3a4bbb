package chaos

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/owner"
)

// This file records which nodes the clients use, and what these answer.

// noteNode adds a node to History.Nodes. It replaces the map, which copies of the history share.
func (r *Recorder) noteNode(client, node string) {
	r.Amend(func(h *history.History) {
		i, known := slices.BinarySearch(h.Nodes[client], node)
		if known {
			return
		}
		nodes := make(map[string][]string)
		maps.Copy(nodes, h.Nodes)
		nodes[client] = slices.Insert(slices.Clone(nodes[client]), i, node)
		h.Nodes = nodes
	})
}

// vote records the answer of a node.
func (r *Recorder) vote(v history.Vote) {
	r.Amend(func(h *history.History) { h.Votes = append(h.Votes, v) })
}

// A watchedNode is what a Recorder needs of a node. The node itself leads to a client of go-redis, so each package
// that uses a Recorder would take seconds longer to compile.
type watchedNode struct {
	name   string
	tokens *tokenSet
}

func (n *node) watched() watchedNode { return watchedNode{n.name, &n.tokens} }

// noteNodes remembers the nodes of a world for History.Used.
func (r *Recorder) noteNodes(nodes []Node) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, n := range nodes {
		switch ours, isOurs := n.(*node); {
		case isOurs && !slices.Contains(r.nodes, ours.watched()):
			r.nodes = append(r.nodes, ours.watched())
		case !isOurs && !slices.Contains(r.customNodes, n.Name()):
			r.customNodes = append(r.customNodes, n.Name())
		}
	}
}

// usedNodesLocked returns History.Used. A client may know a node by another address, as behind a proxy
// or a dialer of its own. The node has then seen one of that client's tokens.
func (r *Recorder) usedNodesLocked() map[string][]string {
	if len(r.traced) == 0 || len(r.nodes)+len(r.customNodes) == 0 {
		return r.h.Used
	}
	used := make(map[string][]string)
	for _, client := range r.traced {
		used[client] = nil
		for _, name := range r.customNodes {
			if r.isUnobservedLocked(client) || slices.Contains(r.h.Nodes[client], name) {
				used[client] = append(used[client], name)
			}
		}
	}
	for _, n := range r.nodes {
		isUser := n.tokens.owners(r.h.Ops)
		isNode := func(address string) bool { return strings.Replace(address, "localhost:", "127.0.0.1:", 1) == n.name }
		for client := range used {
			if isUser[client] || slices.ContainsFunc(r.h.Nodes[client], isNode) {
				used[client] = append(used[client], n.name)
			}
		}
	}
	return used
}

// isUnobservedLocked reports whether the client may use nodes that the program implements, by other addresses
// than their names. Nothing then shows whether it does.
func (r *Recorder) isUnobservedLocked(client string) bool {
	wasAsked := func(name string) bool { return slices.Contains(r.h.Nodes[client], name) }
	return len(r.customNodes) > 0 && !slices.ContainsFunc(r.customNodes, wasAsked)
}

// noteClient remembers the client of a fault for nameClientsLocked.
func (r *Recorder) noteClient(w World, name string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range w.Clients() {
		if dialed, ok := c.(*dialedClient); ok && dialed.name == name && !slices.Contains(r.dialed, dialed) {
			r.dialed = append(r.dialed, dialed)
		}
	}
}

// nameClientsLocked gives the faults of a client of [Cluster.Dial] the name under which [Recorder.Trace] records its
// operations. If Lockers with several names share the client, it takes the first name.
func (r *Recorder) nameClientsLocked(faults []history.Injection) {
	for _, c := range r.dialed {
		names := slices.Sorted(maps.Keys(c.tokens.owners(r.h.Ops)))
		for i := range faults {
			if in := &faults[i]; in.Client == c.name && len(names) > 0 {
				in.Client, in.Fault = names[0], fmt.Sprintf("%s (%s)", in.Fault, strings.Join(names, ", "))
			}
		}
	}
}

// A tokenSet has the latest owner tokens in the requests to a node, or of a client. The zero value is ready to use.
type tokenSet struct {
	mu           sync.Mutex
	newer, older map[string]bool
}

// keptTokens is how many tokens a tokenSet keeps at least. It keeps at most twice as many.
const keptTokens = 4096

func (s *tokenSet) add(request []string) {
	i := slices.IndexFunc(request, func(word string) bool { return owner.IsValue(word) || owner.IsShared(word) })
	if i < 0 {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.newer == nil || len(s.newer) == keptTokens {
		s.newer, s.older = make(map[string]bool), s.newer
	}
	s.newer[request[i]] = true
}

func (s *tokenSet) has(token string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.newer[token] || s.older[token]
}

// owners returns the clients of ops that have a token in the set.
func (s *tokenSet) owners(ops []history.Op) map[string]bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	clients := make(map[string]bool)
	for i := range ops {
		if s.newer[ops[i].Token] || s.older[ops[i].Token] {
			clients[ops[i].Client] = true
		}
	}
	return clients
}
