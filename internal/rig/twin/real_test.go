//go:build integration

package twin_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/rig/twin"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/internal/test/tier"
)

// tolerance is how much later than the twin's the server's clock may be read. Only numbers that
// depend on the time may differ, and by no more than this.
const tolerance = 2 * time.Second

// A redisPair is a redis-server and a twin of it. A pause shortens the TTL of each key on both.
type redisPair struct {
	testing.TB
	client     *redis.Client
	twin       *twin.Node
	subscriber *subscriber
	otherWords bool // the server is not a Redis 7.0, whose error messages the twin has
}

func newRedisPair(tb testing.TB, server *redistest.Server) *redisPair {
	p := &redisPair{TB: tb, client: server.Client()}
	ctx := context.Background()
	require.NoError(tb, p.client.FlushAll(ctx).Err())
	require.NoError(tb, p.client.ScriptFlush(ctx).Err())
	// The server may not have seen yet that the subscriber of an earlier pair has gone.
	require.NoError(tb, p.client.ClientKillByFilter(ctx, "type", "pubsub").Err())
	info := p.client.Info(ctx, "server").Val()
	p.otherWords = !strings.HasPrefix(infoField(info, "redis_version"), "7.0.")
	uptime, err := strconv.Atoi(infoField(info, "uptime_in_seconds"))
	require.NoError(tb, err)
	us, err := strconv.Atoi(infoField(info, "server_time_usec"))
	require.NoError(tb, err)
	started := time.Duration(us)*time.Microsecond - time.Duration(uptime)*time.Second
	p.twin = twin.New(infoField(info, "run_id"), started)
	p.subscriber = subscribe(tb, p.client)
	p.subscriber.follow(p.twin)
	return p
}

func infoField(info, field string) string {
	_, rest, _ := strings.Cut(info, field+":")
	value, _, _ := strings.Cut(rest, "\r")
	return value
}

// now returns the server's clock, which is that of this machine.
func (*redisPair) now() time.Duration {
	return time.Duration(time.Now().UnixNano()).Truncate(time.Microsecond)
}

// run runs a program on both and requires the same replies, keys and messages.
func (p *redisPair) run(data []byte) {
	var done []step
	defer func() { logIfFailed(p, done) }()
	now := p.now()
	g := &generator{data: data, now: func() time.Duration { return now }, isRedis: true, runID: p.twin.RunID()}
	g.program(func(s step) {
		done = append(done, s)
		if s.wait > 0 {
			p.wait(s.wait)
		} else {
			p.step(s)
		}
	})
	p.sameKeys()
	p.subscriber.requireSame(p)
}

// step runs one command on both.
func (p *redisPair) step(s step) {
	now := p.now()
	value, err := p.client.Do(context.Background(), s.args...).Result()
	got, gotErr := p.twin.Do(now, s.args)
	p.sameError(err, gotErr, s)
	require.True(p, same(value, got), "%v\nredis: %#v\ntwin:  %#v", s, value, got)
	p.copyCounters()
}

// sameError requires errors with the same text, or with the same first word if the server phrases its
// messages in another way.
func (p *redisPair) sameError(want, got error, s step) {
	a, b := fmt.Sprint(want), fmt.Sprint(got)
	if p.otherWords {
		a, _, _ = strings.Cut(a, " ")
		b, _, _ = strings.Cut(b, " ")
	}
	require.Equal(p, a, b, "%v\nredis: %v\ntwin:  %v", s, want, got)
	require.Equal(p, errors.Is(want, redis.Nil), errors.Is(got, redis.Nil), s)
}

// same compares two replies. PTTLs, uptimes and counters that were made from the clock may differ
// within the tolerance.
func same(a, b any) bool {
	switch a := a.(type) {
	case []any:
		b, ok := b.([]any)
		if last := len(a) - 1; ok && len(a) == len(b) && last > 1 && (a[0] == "granted" || a[0] == "abstained" || a[0] == "again") {
			late := a[last].(int64) - b[last].(int64)
			return 0 <= late && late <= int64(tolerance.Seconds()) && slices.EqualFunc(a[:last], b[:last], same)
		}
		if ok && len(a) == 4 && len(b) == 4 {
			if since, isInspect := a[3].(int64); isInspect {
				return sameAge(since, b[3].(int64)) && slices.EqualFunc(a[:3], b[:3], same)
			}
		}
		return ok && slices.EqualFunc(a, b, same)
	case error:
		b, ok := b.(error)
		return ok && a.Error() == b.Error()
	case int64:
		b, ok := b.(int64)
		return ok && (a == b || near(a, b))
	}
	return a == b
}

// sameAge compares the milliseconds since a success. A number below 0 means that there was none.
func sameAge(a, b int64) bool {
	return (a < 0) == (b < 0) && max(a, b)-min(a, b) <= tolerance.Milliseconds()
}

func near(a, b int64) bool {
	difference := max(a, b) - min(a, b)
	switch {
	case min(a, b) >= 1e15: // a counter, in µs
		return max(a, b) < 1e16 && difference <= tolerance.Microseconds()
	case min(a, b) > 30_000: // a PTTL
		return difference <= tolerance.Milliseconds()
	}
	return false
}

// copyCounters copies counters that were made from the clock from the server to the twin.
func (p *redisPair) copyCounters() {
	for _, k := range p.twin.Keys(p.now()) {
		mine, err := strconv.ParseInt(k.Value, 10, 64)
		if err != nil || mine < 1e15 {
			continue
		}
		theirs, err := p.client.Get(context.Background(), k.Name).Int64()
		if err != nil || theirs == mine || !near(mine, theirs) {
			continue
		}
		args := []any{"set", k.Name, strconv.FormatInt(theirs, 10)}
		now := p.now()
		if k.Deadline > 0 {
			args = append(args, "px", (k.Deadline - now.Truncate(time.Millisecond)).Milliseconds())
		}
		_, err = p.twin.Do(now, args)
		require.NoError(p, err)
	}
}

const shortenTTLs = `
for _, key in ipairs(redis.call('KEYS', '*')) do
  local left = redis.call('PTTL', key)
  if left > tonumber(ARGV[1]) then
    redis.call('PEXPIRE', key, left - ARGV[1])
  elseif left >= 0 then
    redis.call('DEL', key)
  end
end`

func (p *redisPair) wait(d time.Duration) {
	err := p.client.Eval(context.Background(), shortenTTLs, nil, d.Milliseconds()).Err()
	require.ErrorIs(p, err, redis.Nil)
	now := p.now()
	for _, k := range p.twin.Keys(now) {
		left := k.Deadline - now.Truncate(time.Millisecond) - d
		if k.Deadline == 0 {
			continue
		}
		_, err := p.twin.Do(now, []any{"pexpire", k.Name, left.Milliseconds()})
		require.NoError(p, err)
	}
}

// sameKeys requires that both have the same keys.
func (p *redisPair) sameKeys() {
	ctx := context.Background()
	now := p.now()
	keys := p.twin.Keys(now)
	names := p.client.Keys(ctx, "*").Val()
	slices.Sort(names)
	require.Len(p, names, len(keys), "%q, %v", names, keys)
	for i, k := range keys {
		require.Equal(p, names[i], k.Name)
		require.Equal(p, p.client.Type(ctx, k.Name).Val(), k.Type)
		switch k.Type {
		case "string":
			require.Equal(p, p.client.Get(ctx, k.Name).Val(), k.Value)
		case "zset":
			require.Equal(p, strings.Join(p.client.ZRange(ctx, k.Name, 0, -1).Val(), "\n"), k.Value)
		}
		left := p.client.Do(ctx, "pttl", k.Name).Val().(int64)
		if k.Deadline == 0 {
			require.EqualValues(p, -1, left)
			continue
		}
		require.InDelta(p, left, (k.Deadline - now).Milliseconds(), float64(tolerance.Milliseconds()))
	}
}

func TestTwinAgreesWithRedis(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	for seed := range uint64(tier.Rounds(300)) {
		t.Run(fmt.Sprintf("seed=%d", seed), func(t *testing.T) { newRedisPair(t, server).run(randomBytes(seed)) })
	}
}

func TestLuaConvertsNumbersAsRedisDoes(t *testing.T) {
	p := newRedisPair(t, redistest.Start(t))
	for _, number := range []string{"0", "010", "1.5", "-7", "0x10", "1e3", "99999999999999", "1767225600123456", "inf", "-inf"} {
		p.step(plain("EVAL", "return {tostring(tonumber(ARGV[1])), string.format('%.0f', ARGV[1])}", 0, number))
	}
}

// TestAWireSendsTheBytesOfRedis sends the same commands to a Redis and to a wire.
func TestAWireSendsTheBytesOfRedis(t *testing.T) {
	server := redistest.Start(t)
	conn, err := net.Dial("tcp", server.Addr())
	require.NoError(t, err)
	defer conn.Close()
	require.NoError(t, conn.SetDeadline(time.Now().Add(time.Minute)))

	var sent [][]string
	w := twin.NewWire(func(words []string) { sent = append(sent, words) }, nil, nil)
	requireSame := func(want string) {
		t.Helper()
		got := make([]byte, len(want))
		_, err := io.ReadFull(conn, got)
		require.NoError(t, err)
		require.Equal(t, want, string(got))
	}
	for _, words := range [][]string{
		{"SUBSCRIBE", "a", "b"},
		{"subscribe", "a"},
		{"ping"},
		{"PING", "payload"},
		{"get", "k"},
		{"unsubscribe", "b"},
		{"unsubscribe", "none"},
		{"unsubscribe"},
		{"unsubscribe"},
		{"subscribe", "e"},
	} {
		request := "*" + strconv.Itoa(len(words)) + "\r\n"
		for _, word := range words {
			request += "$" + strconv.Itoa(len(word)) + "\r\n" + word + "\r\n"
		}
		for i := range request { // a byte at a time
			_, err := w.Write([]byte(request[i : i+1]))
			require.NoError(t, err)
		}
		require.Equal(t, words, sent[len(sent)-1])
		_, err := conn.Write([]byte(request))
		require.NoError(t, err)
		requireSame(w.Carry(words))
	}
	require.EqualValues(t, 1, server.Do("publish", "e", "message"))
	require.True(t, w.Hears("e"))
	require.False(t, w.Hears("a"))
	requireSame(twin.Message("e", "message"))

	_, err = conn.Write([]byte("psubscribe p\r\n"))
	require.NoError(t, err)
	requireSame(w.Carry([]string{"psubscribe", "p"}))
	require.EqualValues(t, 1, server.Do("publish", "p", "message"))
	requireSame(twin.PatternMessage("p", "message"))
}

func TestANodeShowsItsReplicationAsRedisDoes(t *testing.T) {
	master, replica := redistest.Start(t), redistest.Start(t)
	node := twin.New("run", 0)
	// requireSame compares the lines that the twin has. Their values may differ in ids and in positive numbers.
	id, varying := regexp.MustCompile(`:0*[1-9a-f][0-9a-f]{30,}$`), regexp.MustCompile(`(port=|offset[=:])[1-9]\d*|(lag=)\d+`)
	requireSame := func(s *redistest.Server, n *twin.Node) (ofRedis, ofTwin string) {
		t.Helper()
		shape := func(info string) (lines []string) {
			for line := range strings.FieldsSeq(info) {
				lines = append(lines, varying.ReplaceAllString(id.ReplaceAllString(line, ":id"), "${1}${2}N"))
			}
			return lines
		}
		info, err := n.Do(0, []any{"info", "replication"})
		require.NoError(t, err)
		ofRedis, ofTwin = s.Do("INFO", "replication").(string), info.(string)
		require.Subset(t, shape(ofRedis), shape(ofTwin))
		return ofRedis, ofTwin
	}
	requireSame(master, node)

	replica.Follow(master)
	master.Do("SET", "replicated", "") // An earlier write may have gone with the snapshot, and left the offsets at 0.
	master.Await(func() bool { return strings.Contains(master.Do("INFO", "replication").(string), "state=online") })
	master.Await(func() bool { return !strings.Contains(master.Do("INFO", "replication").(string), "offset=0,") })
	_, err := node.Do(0, []any{"set", "replicated", ""})
	require.NoError(t, err)
	node.SetReplicas(twin.Replica{IP: "127.0.0.1", Port: 1, Offset: node.Offset()})
	oldRedis, oldTwin := requireSame(master, node)

	replica.Do("REPLICAOF", "NO", "ONE")
	newRedis, newTwin := requireSame(replica, node.Successor())
	require.Equal(t, infoField(oldRedis, "master_replid"), infoField(newRedis, "master_replid2"))
	require.Equal(t, infoField(oldTwin, "master_replid"), infoField(newTwin, "master_replid2"))

	master.Await(func() bool { return master.Reports("replication", "connected_slaves:0") })
	node.SetReplicas()
	requireSame(master, node)

	// A subscriber of the pattern is no Sentinel.
	client := master.Client()
	for _, sub := range []*redis.PubSub{client.Subscribe(t.Context(), twin.HelloChannel), client.PSubscribe(t.Context(), twin.HelloChannel)} {
		t.Cleanup(func() { _ = sub.Close() })
		_, err := sub.Receive(t.Context())
		require.NoError(t, err)
	}
	node.Sentinels = 1
	count, err := node.Do(0, []any{"PUBSUB", "NUMSUB", twin.HelloChannel})
	require.NoError(t, err)
	require.Equal(t, master.Do("PUBSUB", "NUMSUB", twin.HelloChannel), count)
}
