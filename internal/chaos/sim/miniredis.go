package sim

import (
	"bufio"
	"bytes"
	"crypto/fips140"
	"fmt"
	"maps"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/alicebob/miniredis/v2/server"
	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/rig/resp"
)

// A miniServer is a node on miniredis. It executes commands on the goroutine of
// the event. A connection would need goroutines of its own, which run in real time.
type miniServer struct {
	mini      *miniredis.Miniredis
	peer      *server.Peer
	reply     bytes.Buffer
	writer    *bufio.Writer
	saved     []savedKey
	condition chaos.Condition
	now       time.Duration // of the last setTime
}

// A savedKey is a key of a snapshot.
type savedKey struct {
	key, value string
	members    map[string]float64 // of a sorted set
	deadline   time.Duration      // on the node's clock; 0 if it does not expire
}

func (k savedKey) restore(m *miniredis.Miniredis) error {
	if k.members == nil {
		return m.Set(k.key, k.value)
	}
	for member, score := range k.members {
		if _, err := m.ZAdd(k.key, score, member); err != nil {
			return err
		}
	}
	return nil
}

func newMini(now time.Duration) (redisServer, error) {
	s := &miniServer{mini: miniredis.NewMiniRedis()}
	s.mini.ClockTTL(true)
	s.setTime(now)
	conn, err := s.mini.Dial() // starts the server, which creates its command table
	if err != nil {
		return nil, err
	}
	s.writer = bufio.NewWriter(&s.reply)
	s.peer = server.NewPeer(s.writer)
	return s, conn.Close()
}

// setTime sets the clock. miniredis does not lengthen TTLs when its clock goes back, as Redis does.
func (s *miniServer) setTime(now time.Duration) {
	if now < s.now {
		s.mini.Keys() // Any access ages the keys up to the old time.
		s.mini.FastForward(now - s.now)
	}
	s.now = now
	s.mini.SetTime(time.Unix(0, int64(now)))
}

func (s *miniServer) do(now time.Duration, args []any) (any, error) {
	s.setTime(now)
	if text := s.refusal(args); text != "" {
		return nil, resp.Error(text)
	}
	words := make([]string, len(args))
	for i, arg := range args {
		words[i] = fmt.Sprint(arg)
	}
	s.reply.Reset()
	fips140.WithoutEnforcement(func() { s.mini.Server().Dispatch(s.peer, words) }) // it names scripts by SHA-1
	s.peer.Flush()
	return decode(s.reply.Bytes())
}

// refusal returns the error for the current condition, or "". It applies to all scripts; a real
// server runs them up to the first write.
func (s *miniServer) refusal(args []any) string {
	if name, _ := args[0].(string); name != "evalsha" && name != "eval" {
		return ""
	}
	switch s.condition {
	case chaos.IsReadOnly:
		return "READONLY You can't write against a read only replica."
	case chaos.IsLoading:
		return "LOADING Redis is loading the dataset in memory"
	case chaos.IsFull:
		return "OOM command not allowed when used memory > 'maxmemory'."
	case chaos.HasMisconf:
		return "MISCONF Redis is configured to save RDB snapshots, but it's currently unable to persist to disk."
	case chaos.WantsPassword:
		return "NOAUTH Authentication required."
	case chaos.ForbidsScripts:
		return "NOPERM this user has no permissions to run the 'evalsha' command"
	default:
		return ""
	}
}

func (s *miniServer) restart(now time.Duration, with chaos.Memory) error {
	s.setTime(now)
	if _, err := s.do(now, []any{"script", "flush"}); err != nil {
		return err
	}
	if with == chaos.Kept {
		return nil
	}
	s.mini.FlushAll()
	if with == chaos.Empty {
		return nil
	}
	for _, k := range s.saved {
		if k.deadline != 0 && k.deadline <= now {
			continue
		}
		if err := k.restore(s.mini); err != nil {
			return fmt.Errorf("restoring %s: %w", k.key, err)
		}
		if k.deadline != 0 {
			s.mini.SetTTL(k.key, k.deadline-now)
		}
	}
	return nil
}

func (s *miniServer) remember(now time.Duration) error {
	s.saved = nil
	for _, k := range s.keys(now) {
		deadline := now + k.TTL
		if k.TTL < 0 {
			deadline = 0
		}
		members, _ := s.mini.SortedSet(k.Key) // Keys of other types have none.
		s.saved = append(s.saved, savedKey{k.Key, k.Value, maps.Clone(members), deadline})
	}
	return nil
}

func (s *miniServer) setCondition(c chaos.Condition) error {
	if c == chaos.BadCertificate {
		return chaos.ErrUnsupported
	}
	s.condition = c
	return nil
}

func (s *miniServer) keys(now time.Duration) []history.Sighting {
	s.setTime(now)
	found := []history.Sighting{}
	for _, key := range s.mini.Keys() {
		ttl := s.mini.TTL(key)
		if ttl == 0 {
			ttl = -1
		}
		value, _ := s.mini.Get(key) // keys of other types have no string value
		found = append(found, history.Sighting{Key: key, Value: value, TTL: ttl})
	}
	return found
}

func (s *miniServer) close() {
	s.mini.Close()
}

// decode returns a reply as go-redis does.
func decode(reply []byte) (any, error) {
	value, length := resp.Parse(reply)
	if length <= 0 {
		return nil, fmt.Errorf("invalid reply %q", reply)
	}
	switch value := value.(type) {
	case nil:
		return nil, redis.Nil
	case resp.Error:
		return nil, value
	}
	return value, nil
}
