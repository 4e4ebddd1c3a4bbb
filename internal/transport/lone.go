package transport

import (
	"context"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock/internal/scripts"
)

// Passing a request to a worker and its answer back takes about as long as a round trip to a nearby
// server. So a lone caller makes the first try itself. Nothing but a timeout can interrupt it then,
// so it uses a clone of the client with a short one, and only where no code of the program can block.

const (
	maxLoneCallers = 4                     // for one server; more are better served by pipelines
	minPatience    = 25 * time.Millisecond // for each answer, also in a login, if the caller may be cancelled
)

// Try sends r on the caller's goroutine, if a quick success is likely. If it succeeds, Try returns the
// result, and the Receiver gets none. Otherwise the caller must pass r to Send, and the workers deal with
// whatever was wrong. The Receiver must not be one that prevents copies.
func (s *Sender) Try(r *Request) (res Result, succeeded bool) {
	if r.Direct != nil || r.Replicas.Count > 0 || r.Timeout < 2*minPatience {
		return res, false
	}
	server, _ := s.client.ServerOf(r.Key())
	q, began := s.queueOf(route{server: server}), s.now()
	client, ctx := q.beginTry(patienceOf(r), began)
	if client == nil {
		return res, false
	}
	defer q.endTry()
	value, sent, err := q.try(ctx, client, r)

	r.queue, r.since = q, began // no other goroutine has r yet
	if err == nil {
		now := s.now()
		q.health.answered(now, now-began, nil)
		r.state, r.since = finished, now
		return Result{Value: value, Words: r.Words(), Sent: true}, true
	}
	q.health.noteFailedTry()
	r.lacksScript, r.mayHaveRun = isScriptMissing(err), sent && !IsAnswer(err)
	if r.mayHaveRun {
		r.Receiver.Resending()
	}
	return res, false
}

// patienceOf returns how long the caller of r may be blocked. One that cannot be cancelled waits for half
// to all of its timeout. So a shorter stall costs no connection, and a release hears its answer.
func patienceOf(r *Request) time.Duration {
	patience := minPatience
	for r.Context.Done() == nil && patience <= r.Timeout/2 {
		patience *= 2 // in steps, because each value needs a clone
	}
	return patience
}

// lone is what a queue has for the callers that make their own try. The queue's mutex guards it.
type lone struct {
	callers int                             // that are trying
	clones  map[time.Duration]*redis.Client // of the server's client, by their timeouts; they share its pools

	// Looking at the pool and starting a timer are too costly for each try, so these serve until renewAt.
	seats   int             // how many callers may try at once
	ctx     context.Context // ends the wait for a connection, should the idle ones be gone
	renewAt instant
}

// beginTry returns what a caller needs for its own try, or nil if that would not pay or might block.
// Unless it returns nil, endTry must follow.
func (q *queue) beginTry(patience time.Duration, now instant) (*redis.Client, context.Context) {
	q.mu.Lock()
	defer q.mu.Unlock()
	l := &q.lone
	if q.busy > 0 || !q.welcomesCallers(now) {
		return nil, nil
	}
	if now >= l.renewAt {
		ctx, cancel := context.WithCancel(context.Background())
		time.AfterFunc(minPatience, cancel)
		l.seats, l.ctx, l.renewAt = min(l.callers+q.spareConnections(), maxLoneCallers), ctx, now+minPatience/2
	}
	if l.callers >= l.seats {
		return nil, nil
	}
	if l.clones[patience] == nil {
		l.clones[patience] = q.server.WithTimeout(patience)
	}
	l.callers++
	return l.clones[patience], l.ctx
}

func (q *queue) endTry() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.lone.callers--
}

// welcomesCallers reports whether the server answers promptly, and a clone's timeout would hold. The locks of
// a quorum ask several nodes at once, so they have no use for it.
func (q *queue) welcomesCallers(now instant) bool {
	if !q.sender.onlyNode || !q.bareness.IsBare() || !q.health.isPrompt(now) {
		return false
	}
	o := q.server.Options()
	hasDeadlines := o.ReadTimeout >= 0 && o.WriteTimeout >= 0
	return hasDeadlines && q.server.GetMaintNotificationsManager() == nil // its notices lengthen all timeouts
}

// A loneFlight has the memory of a caller's try. No hook sees it, so it can serve again.
type loneFlight struct {
	flight
	command [1]command
	cmd     redis.Cmd
	args    []any
}

var loneFlights = sync.Pool{New: func() any { return &loneFlight{flight: flight{byCaller: true}} }}

// try sends r. sent is false if the server has not got it.
func (q *queue) try(ctx context.Context, client *redis.Client, r *Request) (value any, sent bool, err error) {
	f := loneFlights.Get().(*loneFlight)
	f.args = r.AppendCommand(f.args[:0], false)
	f.cmd = *redis.NewCmd(ctx, f.args...)
	f.cmd.SetFirstKeyPos(scripts.FirstKey)
	f.command[0] = command{Cmd: &f.cmd, request: r}
	f.init(q, f.command[:])

	err = client.Process(ctx, &f.command[0])

	value, sent = f.cmd.Val(), f.isWritten()
	loneFlights.Put(f)
	return value, sent, err
}
