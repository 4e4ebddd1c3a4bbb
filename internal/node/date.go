package node

import (
	"cmp"
	"errors"
	"io"
	"iter"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/lilith/distlock/internal/advice/warning"
	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/recovery"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/transport"
)

// This file finds the marker of a promotion. It must be on the master of the lock, under a name that the user may touch. All
// processes with one prefix try the same names in the same order, so they find the same marker.

var errOtherMaster = errors.New("a failover is under way: the request has reached another master than the one before")

// date returns e, the promoted master that has answered q, with the date of its marker.
func (n *Node) date(q inquiry, e *recovery.Epoch, run runner) (*recovery.Epoch, error) {
	marker, refusal, err := n.readMarker(q.key, e, run)
	if err != nil {
		return nil, err
	}
	s := n.lockEpochs(q.key)
	defer n.epochs.mu.Unlock()
	history, dated := s.history.WithMarker(e, marker, q.policy(n), clock.Now())
	s.setHistory(history)
	if marker.IsRefused {
		s.warning = warning.NoMarker(refusal)
	}
	return dated, nil
}

// readMarker reads or writes the first marker that works. If it returns one that IsRefused, refusal has the last reason. An
// error is transient.
func (n *Node) readMarker(key string, e *recovery.Epoch, run runner) (m recovery.Marker, refusal string, err error) {
	var last error // why the latest name has not worked, unless it was refused
	for names := range n.markerNames(key) {
		for name := range names {
			answer, err := run(scripts.Date.EvalOn(name, e.Promotion))
			fields, _ := answer.([]any)
			since, isDated := at[int64](fields, 0)
			age, _ := at[int64](fields, 1)
			other, isElsewhere := at[string](fields, 1)
			last = nil
			switch {
			case isDated:
				return recovery.Marker{Since: since, Age: time.Duration(age) * time.Millisecond}, "", nil
			case isElsewhere && other == e.Predecessor && n.hasKnown(key, other):
				return m, "", errOtherMaster
			case isElsewhere: // It may be another shard.
				last = errOtherMaster
				continue
			case err == nil:
				refusal = "the key " + name + " has other data"
			case n.isPermanent(err) && !isLoginError(err):
				refusal = err.Error()
			case transport.IsAnswer(err) || errors.As(err, new(net.Error)) || errors.Is(err, io.EOF):
				return m, "", err
			default: // A hook of the program may refuse this name.
				last = err
			}
			break
		}
	}
	return recovery.Marker{IsRefused: true}, refusal, last
}

// hasKnown reports whether the master of key has just been the one with the replication ID id. Otherwise that may be another
// shard, of which this one began as a copy.
func (n *Node) hasKnown(key, id string) bool {
	s := n.standing(key)
	return s.ID() == id || s.Former(clock.Now()) == id
}

// markerNames yields groups of names for the marker on the server of key. The names of a group differ only in their tag, so
// a user may touch all of them or none. The first group has the KeyPrefix. The next ones add the parts of key up to a separator,
// because permissions tend to end there. The last one is beside key.
func (n *Node) markerNames(key string) iter.Seq[iter.Seq[string]] {
	const maxPrefixes = 4
	return func(yield func(iter.Seq[string]) bool) {
		prefix := n.failover.prefix
		for range maxPrefixes {
			if !yield(n.tagged(prefix, key)) {
				return
			}
			rest, hasPrefix := strings.CutPrefix(strings.TrimPrefix(key, "{"), prefix) // The key of a permit has braces.
			end := strings.IndexAny(rest, ":/.-_|#")
			if !hasPrefix || end < 0 {
				break
			}
			prefix += rest[:end+1]
		}
		yield(func(yield func(string) bool) { yield(scripts.PromotionKeyBeside(key)) })
	}
}

// tagged yields the names with prefix that may be on the server of key. A proxy or a hook may spread them over servers
// without the client's knowledge. While a Cluster moves the slot, key may be on any other master, so their first names follow.
func (n *Node) tagged(prefix, key string) iter.Seq[string] {
	const maxTags = 4096 // enough for a Cluster of several hundred masters
	maxNames := 32       // enough for a proxy with ten shards
	own, _ := n.client.ServerOf(key)
	isKnown := n.client.IsSharded() && own != nil && !n.client.RenamesKeys.Load()
	if isKnown {
		maxNames = 2 // The slot of the first one may be moving.
	}
	return func(yield func(string) bool) {
		var others []string
		names := make(map[transport.Server]int)
		for tag := 0; tag < maxTags && (isKnown || tag < maxNames); tag++ {
			name, server := scripts.PromotionKey(prefix, tag), own
			if isKnown {
				server, _ = n.client.ServerOf(name)
			}
			names[server]++
			switch {
			case server != own && names[server] == 1:
				others = append(others, name)
			case server == own && names[server] <= maxNames && !yield(name):
				return
			}
		}
		slices.Values(others)(yield)
	}
}

// date follows a reply whose epoch needs a date. If that shows the pause to be over, an acquisition is repeated at once.
func (x *Exchange) date(reply Reply) Reply {
	dated, err := x.node.date(x.call.inquiry, reply.Epoch, x.run)
	a, isAcquire := x.call.op.(*acquire)
	released := reply.Released
	switch {
	case !reply.IsPaused:
		reply.Epoch = cmp.Or(dated, reply.Epoch)
	case err != nil:
		reply = x.failed(err)
	case isAcquire && !clock.Now().Before(dated.PauseEnd):
		again := *a
		again.inquiry = a.inquiry.withReport()
		reply = x.do(&again)
	default:
		reply = paused(dated)
	}
	reply.Released = released
	return reply
}
