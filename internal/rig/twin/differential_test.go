//go:build integration

package twin_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/rig/twin"
	"github.com/lilith/distlock/internal/test/tier"
)

// start is the node's clock at the beginning of a program.
const start = 1_790_000_000_123 * time.Millisecond

// A miniPair is a miniredis and a twin of it. The test sets their clock.
type miniPair struct {
	server     *miniredis.Miniredis
	client     *redis.Client
	twin       *twin.Node
	now        time.Duration
	subscriber *subscriber
}

func newMiniPair(tb testing.TB) *miniPair {
	m := &miniPair{server: miniredis.NewMiniRedis()}
	m.server.SetTime(time.Unix(0, int64(start)))
	m.server.ClockTTL(true)
	require.NoError(tb, m.server.Start())
	tb.Cleanup(m.server.Close)
	m.client = redis.NewClient(&redis.Options{
		Dialer:                   func(context.Context, string, string) (net.Conn, error) { return m.server.Dial() },
		MaxRetries:               -1,
		DisableIdentity:          true,
		MaintNotificationsConfig: &maintnotifications.Config{Mode: maintnotifications.ModeDisabled},
	})
	tb.Cleanup(func() { _ = m.client.Close() })
	m.subscriber = subscribe(tb, m.client)
	return m
}

// reset empties both and sets their clock back.
func (m *miniPair) reset(tb testing.TB) {
	m.now = start
	m.server.SetTime(time.Unix(0, int64(start)))
	m.server.FlushAll()
	require.NoError(tb, m.client.ScriptFlush(context.Background()).Err())
	m.twin = twin.New("run", start)
	m.subscriber.follow(m.twin)
}

// run runs a program on both and requires the same replies, keys and messages.
func (m *miniPair) run(tb testing.TB, data []byte) {
	m.reset(tb)
	var done []step
	defer func() { logIfFailed(tb, done) }()
	g := &generator{data: data, now: func() time.Duration { return m.now }}
	g.program(func(s step) {
		done = append(done, s)
		if s.wait > 0 {
			m.wait(s.wait)
		} else {
			m.step(tb, s)
		}
	})
	require.Equal(tb, m.serverKeys(tb), m.twin.Keys(m.now))
	m.subscriber.requireSame(tb)
}

func logIfFailed(tb testing.TB, done []step) {
	if tb.Failed() {
		for i, s := range done {
			tb.Logf("%3d. %v", i+1, s)
		}
	}
}

// step runs one command on both.
func (m *miniPair) step(tb testing.TB, s step) {
	value, err := m.client.Do(context.Background(), s.args...).Result()
	got, gotErr := m.twin.Do(m.now, s.args)
	require.Equal(tb, class(err), class(gotErr), "%v\nminiredis: %v\ntwin: %v", s, err, gotErr)
	if s.args[0] == "EVAL" && err != nil {
		// Redis keeps a script that failed; miniredis does not.
		require.NoError(tb, m.client.ScriptLoad(context.Background(), s.args[1].(string)).Err())
	}
	require.Equal(tb, classes(value), classes(got), s)
}

// classes returns a reply with each error replaced by its class.
func classes(v any) any {
	switch v := v.(type) {
	case error:
		return "error: " + class(v)
	case []any:
		all := make([]any, len(v))
		for i := range v {
			all[i] = classes(v[i])
		}
		return all
	}
	return v
}

// wait moves the clock, but not to the millisecond of a deadline: there the key is gone on
// miniredis, but not on Redis.
func (m *miniPair) wait(d time.Duration) {
	m.now += d
	for slices.ContainsFunc(m.twin.Keys(m.now), func(k twin.Key) bool { return k.Deadline == m.now }) {
		m.now += time.Millisecond
	}
	m.server.SetTime(time.Unix(0, int64(m.now)))
}

func (m *miniPair) serverKeys(tb testing.TB) []twin.Key {
	require.NoError(tb, m.client.Exists(context.Background(), "none").Err()) // makes miniredis expire keys
	keys := []twin.Key{}
	for _, name := range m.server.Keys() {
		k := twin.Key{Name: name, Type: m.server.Type(name)}
		switch k.Type {
		case "string":
			k.Value, _ = m.server.Get(name)
		case "zset":
			names, err := m.server.ZMembers(name)
			require.NoError(tb, err)
			k.Value = strings.Join(names, "\n")
		}
		if ttl := m.server.TTL(name); ttl > 0 {
			k.Deadline = m.now + ttl
		}
		keys = append(keys, k)
	}
	return keys
}

// luaPosition is what miniredis puts before an error of redis.call.
var luaPosition = regexp.MustCompile(`:\d+: `)

// class returns the first word of an error reply.
func class(err error) string {
	var answer redis.Error
	switch {
	case err == nil:
		return ""
	case errors.Is(err, redis.Nil):
		return "no value"
	case errors.As(err, &answer):
		text := err.Error()
		if at := luaPosition.FindStringIndex(text); at != nil {
			text = text[at[1]:]
		}
		word, _, _ := strings.Cut(text, " ")
		return word
	}
	return "no reply: " + err.Error()
}

func TestTwinAgreesWithMiniredis(t *testing.T) {
	t.Parallel()
	m := newMiniPair(t)
	for seed := range uint64(tier.Rounds(450)) {
		t.Run(fmt.Sprintf("seed=%d", seed), func(t *testing.T) { m.run(t, randomBytes(seed)) })
	}
}

// Fuzz with -fuzzminimizetime=1x. The coverage of a program varies with the goroutines of
// miniredis, and the fuzzer would try for a minute to minimize each program.
func FuzzTwinAgreesWithTheScripts(f *testing.F) {
	for seed := range uint64(20) {
		f.Add(randomBytes(1000 + seed))
	}
	m := newMiniPair(f)
	f.Fuzz(func(t *testing.T, data []byte) { m.run(t, data) })
}
