package scripts_test

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/scripts"
)

// A runner runs calls on a server and checks their outcomes.
type runner struct {
	*testing.T
	server
	target *redis.Client // of a migration, if the server is its source

	runID         string
	before, after int64 // the server's clock around the first call, in µs
}

func (s *scenario) run(t *testing.T, on server) {
	r := &runner{T: t, server: on}
	r.do("FLUSHALL")
	r.do("SCRIPT", "FLUSH")
	for _, c := range s.given {
		r.do(c...)
	}
	subscribers := r.subscribe(s.subscribed)
	if on.isRedis {
		r.runID = infoField(r.do("INFO", "server").(string), "run_id")
	}
	withoutExpiry := r.keysWithoutExpiry()

	r.before = r.clock()
	reply := r.eval(s.call)
	r.after = r.clock()
	r.check(&s.want, s.call, reply)
	subscribers.received(s.want.message)

	again := s.again
	if again == nil {
		same := s.want
		switch answer := same.reply.(type) {
		case int, now:
			if s.call.script == scripts.Acquire {
				same.reply = []any{"again", answer}
			}
		case []any:
			if answer[0] == "granted" {
				same.reply = append([]any{"again"}, answer[1:]...)
			}
		}
		again = &same
	}
	r.check(again, s.call, r.evalSHA(s.call))
	subscribers.received(again.message)
	require.Subset(r, withoutExpiry, r.keysWithoutExpiry(), "keys were left without an expiry")
}

// request sends a command, and follows a redirection to the target of a migration.
func (r *runner) request(args []any) (any, error) {
	ctx := context.Background()
	cmd := r.client.Do(ctx, args...)
	if redis.HasErrorPrefix(cmd.Err(), "ASK ") {
		pipe := r.target.Pipeline()
		pipe.Do(ctx, "ASKING")
		cmd = pipe.Do(ctx, args...)
		_, _ = pipe.Exec(ctx) // cmd has the error
	}
	return cmd.Result()
}

// do runs a command that must succeed.
func (r *runner) do(args ...any) any {
	r.Helper()
	v, err := r.request(args)
	if errors.Is(err, redis.Nil) {
		return nil
	}
	require.NoError(r, err, "%v", args)
	return v
}

// eval returns the reply of a call, or its error.
func (r *runner) eval(c call) any { return r.send("EVAL", r.prelude+c.script.Source(), c) }

func (r *runner) evalSHA(c call) any {
	sha := c.script.SHA()
	if r.prelude != "" {
		sha = redis.NewScript(r.prelude + c.script.Source()).Hash()
	}
	return r.send("EVALSHA", sha, c)
}

func (r *runner) send(command, script string, c call) any {
	args := []any{command, script, len(c.keys)}
	for _, k := range c.keys {
		args = append(args, k)
	}
	for _, a := range c.args {
		args = append(args, r.resolve(a))
	}
	v, err := r.request(args)
	if err != nil {
		return err
	}
	if slices.Contains(c.args, 0) {
		return withoutDoubt(v)
	}
	return v
}

// withoutDoubt unwraps the answer of a node that doubts its hint. Scenarios about other matters send the
// hint 0, which every node doubts, so that it only counts.
func withoutDoubt(answer any) any {
	if inner, notes := scripts.Open(answer); notes.Clock != 0 {
		return inner
	}
	return answer
}

// expect makes a call and checks its reply.
func (r *runner) expect(want any, c call) {
	r.Helper()
	r.match(want, r.eval(c), c.script.Name)
}

func (r *runner) clock() int64 {
	at, err := r.client.Time(context.Background()).Result()
	require.NoError(r, err)
	return at.UnixMicro()
}

// resolve returns an argument as it is sent.
func (r *runner) resolve(arg any) any {
	switch a := arg.(type) {
	case time.Duration:
		return a.Milliseconds()
	case runID:
		return r.runID
	}
	return arg
}

func (r *runner) check(want *outcome, c call, reply any) {
	r.Helper()
	r.match(want.reply, reply, "reply")
	r.checkKey("lock", lock, want.lock)
	r.checkKey("counter", fence, want.fence)
	r.checkKey("tombstone", scripts.TombstoneKey(lock, c.token), want.tombstone)
	r.checkKey("queue", queue, want.queue)
	r.checkKey("record of success", success, want.success)
	if c.token != successor {
		r.checkKey("successor's tombstone", scripts.TombstoneKey(lock, successor), want.successorTombstone)
	}
}

func (r *runner) checkKey(what, key string, want content) {
	r.Helper()
	if want == (content{}) {
		require.EqualValues(r, 0, r.do("EXISTS", key), "%s must not exist", what)
		return
	}
	switch want.kind {
	case "":
		r.match(want.value, r.do("GET", key), what)
	case "zset":
		r.match(want.value, r.do("ZRANGE", key, 0, -1), what)
	default:
		require.EqualValues(r, want.kind, r.do("TYPE", key), what)
	}
	left := r.do("PTTL", key).(int64)
	if want.ttl == noExpiry {
		require.EqualValues(r, -1, left, "%s has an expiry", what)
		return
	}
	if want.ahead {
		want.ttl += time.Duration(r.number(r.do("GET", key))-r.before) * time.Microsecond
	}
	r.match(within(want.ttl), left, "TTL of the "+what)
}

// match requires that got matches want. An int also matches a string of digits.
func (r *runner) match(want, got any, what string) {
	r.Helper()
	switch w := want.(type) {
	case []any:
		items, _ := got.([]any)
		require.Len(r, items, len(w), "%s: %v", what, got)
		for i := range w {
			r.match(w[i], items[i], what+"["+strconv.Itoa(i)+"]")
		}
	case members:
		items, _ := got.([]any)
		require.Len(r, items, len(w), "%s: %v", what, got)
		for i := range w {
			require.Equal(r, w[i], items[i], "%s: %v", what, got)
		}
	case failed:
		err, _ := got.(error)
		require.ErrorContains(r, err, string(w), "%s: %v", what, got)
		require.True(r, strings.HasPrefix(err.Error(), string(w)), "%s: %v", what, got)
	case within:
		limit := time.Duration(w)
		require.Greater(r, r.number(got), (limit - slack).Milliseconds(), what)
		require.LessOrEqual(r, r.number(got), limit.Milliseconds(), what)
	case after:
		least := time.Duration(w)
		require.GreaterOrEqual(r, r.number(got), least.Milliseconds(), what)
		require.Less(r, r.number(got), (least + slack).Milliseconds(), what)
	case now:
		require.GreaterOrEqual(r, r.number(got), r.before, what)
		require.LessOrEqual(r, r.number(got), r.after, what)
	case runID:
		require.Equal(r, r.runID, got, what)
	case uptime:
		require.GreaterOrEqual(r, r.number(got), int64(0), what)
	case int:
		require.EqualValues(r, w, r.number(got), what)
	default:
		require.Equal(r, want, got, what)
	}
}

func (r *runner) keysWithoutExpiry() []string {
	keys := []string{} // not nil, which Subset refuses
	for _, key := range r.do("KEYS", "*").([]any) {
		if r.do("PTTL", key) == int64(-1) {
			keys = append(keys, key.(string))
		}
	}
	return keys
}

func (r *runner) number(v any) int64 {
	r.Helper()
	if n, ok := v.(int64); ok {
		return n
	}
	s, _ := v.(string)
	n, err := strconv.ParseInt(s, 10, 64)
	require.NoError(r, err, "%v", v)
	return n
}

// infoField returns a field of an INFO reply.
func infoField(info, field string) string {
	_, rest, _ := strings.Cut(info, field+":")
	value, _, _ := strings.Cut(rest, "\r")
	return value
}
