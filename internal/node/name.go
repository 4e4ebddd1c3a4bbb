package node

import (
	"cmp"
	"errors"

	"github.com/lilith/distlock/internal/transport"
)

// Name returns what identifies the node among those of its Locker. It never changes.
func (n *Node) Name() string { return n.name }

// Description returns how messages name the node as a whole.
func (n *Node) Description() string { return n.serverName(nil) }

// ServerOf returns how messages name the server that has key.
func (n *Node) ServerOf(key string) string {
	server, err := n.client.ServerOf(key)
	if down, is := errors.AsType[*transport.ShardDownError](err); is {
		return down.Addr
	}
	return n.serverName(server)
}

// serverName returns how messages name the server that a key leads to. server may be nil.
func (n *Node) serverName(server transport.Server) string {
	if n.client.RenamesKeys() {
		server = nil // The client routes by another key.
	}
	name := n.client.ServerName(server)
	if name == transport.UnknownMaster && n.inQuorum {
		return n.name + " (" + name + ")"
	}
	return cmp.Or(name, n.name)
}

// serverName returns how messages name the server of the latest step, or "" if Description serves.
func (x *Exchange) serverName() string {
	step := x.current.Load()
	if step == nil || !x.node.client.IsSharded() {
		return ""
	}
	if server := step.Server(); server != nil {
		return x.node.serverName(server)
	}
	return x.node.ServerOf(step.Key())
}
