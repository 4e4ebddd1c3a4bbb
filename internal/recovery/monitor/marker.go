package monitor

import (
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

var ErrOtherMaster = errors.New("a failover is under way: the request has reached another master than the one before")

// ResolvePromotion returns e, the promoted master that has answered q, with the date of its marker.
func (m *Monitor) ResolvePromotion(q EpochCheck, e *recovery.Epoch, run runner) (*recovery.Epoch, error) {
	marker, refusal, err := m.readMarker(q.Key, e, run)
	if err != nil {
		return nil, err
	}
	s := m.lockServer(q.Key)
	defer m.mu.Unlock()
	history, dated := s.history.WithMarker(e, marker, m.policy(q), clock.Now())
	s.setHistory(history)
	if marker.IsRefused {
		s.warning = warning.NoMarker(refusal)
	}
	return dated, nil
}

// readMarker reads or writes the first marker that works. If it returns one that IsRefused, refusal has the last reason. An
// error is transient.
func (m *Monitor) readMarker(key string, e *recovery.Epoch, run runner) (marker recovery.Marker, refusal string, err error) {
	var last error // why the latest name has not worked, unless it was refused
	for names := range m.markerNames(key) {
		for name := range names {
			answer, err := run(scripts.Date.EvalOn(name, e.Promotion))
			fields, _ := answer.([]any)
			since, isDated := scripts.At[int64](fields, 0)
			age, _ := scripts.At[int64](fields, 1)
			other, isElsewhere := scripts.At[string](fields, 1)
			last = nil
			switch {
			case isDated:
				return recovery.Marker{Since: since, Age: time.Duration(age) * time.Millisecond}, "", nil
			case isElsewhere && other == e.Predecessor && m.hasKnown(key, other):
				return marker, "", ErrOtherMaster
			case isElsewhere: // It may be another shard.
				last = ErrOtherMaster
				continue
			case err == nil:
				refusal = "the key " + name + " has other data"
			case m.cfg.IsRefusal(err):
				refusal = err.Error()
			case transport.IsAnswer(err) || errors.As(err, new(net.Error)) || errors.Is(err, io.EOF):
				return marker, "", err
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
func (m *Monitor) hasKnown(key, id string) bool {
	s := m.standing(key)
	return s.ID() == id || s.FormerID(clock.Now()) == id
}

// markerNames yields groups of names for the marker on the server of key. The names of a group differ only in their tag, so
// a user may touch all of them or none. The first group has the KeyPrefix. The next ones add the parts of key up to a separator,
// because permissions tend to end there. The last one is beside key.
func (m *Monitor) markerNames(key string) iter.Seq[iter.Seq[string]] {
	const maxPrefixes = 4
	return func(yield func(iter.Seq[string]) bool) {
		prefix := m.cfg.KeyPrefix
		for range maxPrefixes {
			if !yield(m.tagged(prefix, key)) {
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
func (m *Monitor) tagged(prefix, key string) iter.Seq[string] {
	const maxTags = 4096 // enough for a Cluster of several hundred masters
	maxNames := 32       // enough for a proxy with ten shards
	own, _ := m.cfg.Client.ServerOf(key)
	isKnown := m.cfg.Client.IsSharded() && own != nil && !m.cfg.Client.RenamesKeys.Load()
	if isKnown {
		maxNames = 2 // The slot of the first one may be moving.
	}
	return func(yield func(string) bool) {
		var others []string
		names := make(map[transport.Server]int)
		for tag := 0; tag < maxTags && (isKnown || tag < maxNames); tag++ {
			name, server := scripts.PromotionKey(prefix, tag), own
			if isKnown {
				server, _ = m.cfg.Client.ServerOf(name)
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
