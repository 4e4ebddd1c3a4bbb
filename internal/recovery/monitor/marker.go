package monitor

import (
	"errors"
	"io"
	"iter"
	"net"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/lilith/distlock/internal/advice/warning"
	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/recovery"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/transport"
)

// This file reads the marker of an epoch, and writes it if this process is the first: see date.lua
// and [recovery.Marker]. The hard part is the marker's name. The key must be on the same master as
// the lock, and the Redis user must have the permission to write it.
//
// So the Monitor tries a series of names. For the KeyPrefix "app:" and the lock "app:jobs:7":
//
//	app:{0}:distlock:promotion       app:{1}:distlock:promotion       and further hash tags
//	app:jobs:{0}:distlock:promotion  app:jobs:{1}:distlock:promotion  and further hash tags
//	{app:jobs:7}:distlock:promotion
//
// If a name leads to another server, the next one in its row is tried. If the server rejects a name,
// the next row is tried. All processes with the same prefix and permissions go in the same order, so
// they find the same marker and share one pause.

// ErrOtherMaster is the transient error of a request that has reached the wrong master, because the
// client has connections to both the old and the new one.
var ErrOtherMaster = errors.New("a failover is under way: the request has reached another master than the one before")

// ResolveMarker reads or writes the marker of e, the epoch that has answered c. It returns e with its
// marker, and so with the end of its pause. If a promotion can get no marker at all, it has no pause,
// and the server gets a warning. After an error the marker is still unread, and the caller may try again.
func (m *Monitor) ResolveMarker(c EpochCheck, e *recovery.Epoch, run runner) (*recovery.Epoch, error) {
	m.ClaimMarker(c.Key, e)
	marker, rejection, err := m.readMarker(c.Key, e, run)
	s := m.lockServer(c.Key)
	defer m.mu.Unlock()
	if isOfServerOrNetwork(err) { // After an outage, a pool may still return its latest dial error.
		delete(s.triedMarkers, [2]string{m.cfg.KeyPrefix, e.ID()})
	}
	if err != nil {
		return nil, err
	}
	history, resolved := s.history.WithMarker(e, marker, clock.Now())
	s.setHistory(history)
	if resolved.IsUndated() {
		s.warning = warning.NoMarker(rejection)
		m.isMarkerRejected.Store(true)
	}
	return resolved, nil
}

// ClaimMarker reports whether the caller should call ResolveMarker for e, the epoch of the server of key,
// although it does not need the result. That is true once for each prefix, because other processes look for
// the marker under their own prefix. e may be nil.
func (m *Monitor) ClaimMarker(key string, e *recovery.Epoch) bool {
	const maxTried = 10_000 // bounds the memory; forgetting one costs only a request
	if !e.OthersNeedMarker(clock.Now()) {
		return false
	}
	s := m.lockServer(key)
	defer m.mu.Unlock()
	marker := [2]string{m.cfg.KeyPrefix, e.ID()}
	if s.triedMarkers[marker] {
		return false
	}
	if s.triedMarkers == nil || len(s.triedMarkers) == maxTried {
		s.triedMarkers = make(map[[2]string]bool)
	}
	s.triedMarkers[marker] = true
	return true
}

// retryMarker takes back the rejection of a promotion's marker, unless the Locker of m
// has tried too. An ACL may allow the names of one prefix and not those of another. The caller holds m.mu.
func (m *Monitor) retryMarker(s *server) {
	if e := s.history.Current(); e.IsUndated() && !m.isMarkerRejected.Load() {
		history, _ := s.history.WithMarker(e, recovery.Marker{}, clock.Now())
		s.setHistory(history)
		s.warning = nil
	}
}

// readMarker returns the marker of e under the first name that works. If the server has rejected even
// the last name, the marker IsRejected, and rejection says why. Any other failure is an error, so
// that a transient fault does not switch the pause off. With an error, the caller must ignore the
// other results.
func (m *Monitor) readMarker(key string, e *recovery.Epoch, run runner) (marker recovery.Marker, rejection string, err error) {
	var lastErr error // why the latest name has not worked; nil if the server has rejected it
	for row := range m.markerNames(key) {
		for name := range row {
			// The answer is {since, age}, {'elsewhere', replication ID} or 'foreign'.
			answer, err := run(scripts.Date.EvalOn(name, e.ID()))
			fields, _ := answer.([]any)
			since, hasMarker := scripts.At[int64](fields, 0)
			otherID, isElsewhere := scripts.At[string](fields, 1)
			lastErr = nil
			switch {
			case hasMarker:
				return recovery.Marker{Since: since, Age: time.Duration(scripts.Number(fields, 1)) * time.Millisecond}, "", nil
			case isElsewhere && otherID == e.Predecessor && m.wasMasterOf(key, otherID):
				// The old master has answered, which is no fault of the name. Do not try the next
				// name, or this process would write a second marker beside the shared one.
				return marker, "", ErrOtherMaster
			case isElsewhere: // The name may belong to another shard, so try the next hash tag.
				lastErr = ErrOtherMaster
				continue
			case err == nil:
				rejection = "the key " + name + " has other data"
			case m.cfg.IsRejection(err):
				rejection = err.Error()
			case isOfServerOrNetwork(err): // Any other name would fail too.
				return marker, "", err
			default: // A hook of the program may reject this name, and allow another.
				lastErr = err
			}
			break // Go on with the next row.
		}
	}
	return recovery.Marker{IsRejected: true}, rejection, lastErr
}

func isOfServerOrNetwork(err error) bool {
	_, isTimeout := errors.AsType[*transport.TimeoutError](err)
	return isTimeout || transport.IsAnswer(err) || errors.As(err, new(net.Error)) || errors.Is(err, io.EOF)
}

// wasMasterOf reports whether this client has just used the server with the replication ID id as the
// master of key. Being the predecessor of the new master does not prove that: a shard that began as
// a copy of another shard names that shard as its predecessor too.
func (m *Monitor) wasMasterOf(key, id string) bool {
	detector := m.detector(key)
	return detector.ID() == id || detector.FormerID(clock.Now()) == id
}

// markerNames yields the rows of names for the marker on the server of key. The names of a row differ
// only in their hash tag, so an ACL most likely allows all of them or none. The first row has the
// KeyPrefix. Each further row adds a part of key up to a separator, because the patterns of ACLs tend
// to end there. A hash tag is never split. The last row is for a user who may touch only this lock and its companions.
func (m *Monitor) markerNames(key string) iter.Seq[iter.Seq[string]] {
	const maxPrefixes = 4
	return func(yield func(iter.Seq[string]) bool) {
		prefix := m.cfg.KeyPrefix
		lock, _, _ := scripts.LockOf(key, prefix) // The key of a permit has braces that its lock may lack.
		for range maxPrefixes {
			if !yield(m.taggedNames(prefix, key)) {
				return
			}
			rest, hasPrefix := strings.CutPrefix(lock, prefix)
			part := keyPart.FindString(rest)
			if !hasPrefix || part == "" {
				break
			}
			prefix += part
		}
		yield(func(yield func(string) bool) { yield(scripts.PromotionKeyBeside(key)) })
	}
}

// keyPart matches the beginning of a key, up to and including the first separator outside of braces.
var keyPart = regexp.MustCompile(`^(\{[^}]*\}|[^{])*?[:/.\-_|#]`)

// taggedNames yields one row: the names with prefix that may be on the same server as key.
//
// If the client knows the server of each name, as a Cluster or a Ring does, these are the first two
// names on the server of key. One name on each other master follows, because key may be there already
// if its slot is moving. For any other client they are simply the first 32 names, because a proxy or
// a hook may spread keys over servers without the client's knowledge.
func (m *Monitor) taggedNames(prefix, key string) iter.Seq[string] {
	const maxTags = 4096 // enough for a Cluster of several hundred masters
	maxNames := 32       // enough for a proxy with ten shards
	own, _ := m.cfg.Client.ServerOf(key)
	knowsServers := m.cfg.Client.IsSharded() && own != nil && !m.cfg.Client.RenamesKeys()
	if knowsServers {
		maxNames = 2 // The slot of the first name may be moving.
	}
	return func(yield func(string) bool) {
		var onOtherMasters []string
		count := make(map[transport.Server]int)
		for tag := 0; tag < maxTags && (knowsServers || tag < maxNames); tag++ {
			name, server := scripts.PromotionKey(prefix, tag), own
			if knowsServers {
				server, _ = m.cfg.Client.ServerOf(name)
			}
			count[server]++
			switch {
			case server != own && count[server] == 1:
				onOtherMasters = append(onOtherMasters, name)
			case server == own && count[server] <= maxNames && !yield(name):
				return
			}
		}
		slices.Values(onOtherMasters)(yield)
	}
}
