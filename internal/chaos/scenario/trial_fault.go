package scenario

import (
	"context"
	"errors"
	"fmt"
	"math/bits"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/chaos/invariant"
	"github.com/lilith/distlock/internal/chaos/proxy"
	"github.com/lilith/distlock/internal/chaos/wait"
)

// A nodeSet has a bit for each of at most 64 nodes.
type nodeSet uint64

func (set nodeSet) has(node int) bool { return set&(1<<node) != 0 }
func (set nodeSet) len() int          { return bits.OnesCount64(uint64(set)) }

func (set nodeSet) String() string {
	var numbers []string
	for i := range 64 {
		if set.has(i) {
			numbers = append(numbers, strconv.Itoa(i))
		}
	}
	return "nodes [" + strings.Join(numbers, " ") + "]"
}

// drawNodes returns any n nodes.
func (t *trial) drawNodes(n int) (set nodeSet) {
	for _, i := range t.rand.Perm(t.n)[:n] {
		set |= 1 << i
	}
	return set
}

// drawSomeNodes returns a number of nodes at which results change: one, the most that may fail, one more, or all.
func (t *trial) drawSomeNodes() nodeSet {
	spare := t.n - t.quorum
	return t.drawNodes(max(pick(t, 1, spare, spare, spare+1, spare+1, t.quorum, t.n), 1))
}

// An effect is what a fault does.
type effect string

const (
	loseRequests effect = "requests are held up by a partition, and may arrive later"
	loseReplies  effect = "replies are lost"
	refuse       effect = "requests get an error"
	slowRequests effect = "requests are delayed"
	slowReplies  effect = "replies are delayed"
)

// A fault hits the requests of one actor to some nodes. Its methods accept nil, which is no fault.
type fault struct {
	actor  *actor
	effect effect
	nodes  nodeSet
	key    string        // if not "", it hits only requests that name this key
	spared int           // it begins after that many requests to a node, such as those of a first phase
	once   bool          // it hits one request to each node, and not the copy that follows
	lasts  time.Duration // unless it is lifted earlier
	delay  time.Duration // of slowReplies
	timer  *time.Timer   // ends slowReplies
	hasHit atomic.Bool   // it has met a request; slowReplies does not set it

	deadline time.Duration // if not 0, the caller gives up after that time
	cancel   context.CancelFunc
}

// aim draws a fault for the next requests of an actor, or returns nil.
func (t *trial) aim(a *actor) *fault {
	f := &fault{
		actor: a,
		effect: pick(t, loseRequests, loseRequests, loseRequests, loseReplies, loseReplies,
			refuse, refuse, slowRequests, slowReplies),
		nodes: t.drawSomeNodes(), spared: pick(t, 0, 0, 0, 1), once: t.oneIn(2),
		lasts: 60 * time.Millisecond, delay: 60 * time.Millisecond,
		deadline: pick(t, 0, 0, 0, 15*time.Millisecond),
	}
	if (f.effect == slowRequests || f.effect == slowReplies) && t.oneIn(3) && !t.brief { // for longer than a node timeout
		f.lasts = min(t.cfg.NodeTimeout*3/2, settling/8)
		f.delay = f.lasts
	}
	if len(t.keys) > 1 && t.oneIn(2) {
		f.key = t.cfg.KeyPrefix + pick(t, t.keys...)
	}
	if t.oneIn(3) || t.willRob {
		return nil
	}
	return t.impose(f)
}

// impose begins the fault f, and returns it.
func (t *trial) impose(f *fault) *fault {
	which := onlyIf(f.key != "", fmt.Sprintf("; for %q", strings.TrimPrefix(f.key, t.cfg.KeyPrefix))) +
		onlyIf(f.spared > 0, "; not the first") + onlyIf(f.once, "; only one")
	t.step("between %s and %v, %s%s", f.actor.name, f.nodes, f.effect, onlyIf(f.effect != slowReplies, which))
	if t.fault = f; f.effect == slowReplies {
		f.delayReplies(f.delay)
		f.timer = time.AfterFunc(f.lasts, func() { f.delayReplies(0) })
		return f
	}
	ends, seen := time.Now().Add(f.lasts), make([]atomic.Int64, t.n)
	f.actor.setFate(func(r request) proxy.Fate {
		isScript := len(r.words) > 0 && strings.HasPrefix(strings.ToLower(r.words[0]), "eval")
		if !isScript || !f.nodes.has(r.node) || r.at.After(ends) || f.key != "" && !slices.Contains(r.words, f.key) {
			return proxy.Forward
		}
		if number := int(seen[r.node].Add(1)) - f.spared; number < 1 || f.once && number > 1 {
			return proxy.Forward
		}
		f.hasHit.Store(true)
		t.wasHit.Store(true)
		switch f.effect {
		case loseRequests:
			t.copies.add(r)
			return proxy.LoseRequest
		case loseReplies:
			return proxy.LoseReply
		case refuse:
			return proxy.Busy
		default:
			wait.For(t.ctx, time.Until(ends))
			return proxy.Forward
		}
	})
	return f
}

// excuses reports whether the fault can explain why a call got no clear answer. A fault that has spared
// every request cannot. Delayed replies always can, because they include those of earlier requests,
// and so can a deadline that the caller was given.
func (f *fault) excuses() bool {
	return f != nil && (f.hasHit.Load() || f.effect == slowReplies || f.cancel != nil)
}

func (f *fault) delayReplies(by time.Duration) {
	for i, link := range f.actor.links {
		if f.nodes.has(i) {
			link.SetFaults(proxy.Faults{Delay: by})
		}
	}
}

// context returns the context for the call that meets the fault. It ends when the fault is lifted.
func (f *fault) context(ctx context.Context) context.Context {
	if f != nil && f.deadline > 0 {
		ctx, f.cancel = context.WithTimeout(ctx, f.deadline)
	}
	return ctx
}

// lift ends the fault. Requests and replies that it has delayed stay late.
func (f *fault) lift() {
	if f == nil {
		return
	}
	f.actor.setFate(nil)
	if f.timer != nil && f.timer.Stop() {
		f.delayReplies(0)
	}
	if f.cancel != nil {
		f.cancel()
	}
}

// repeat ends the fault that has made a request fail, and calls again until the nodes have answered.
func (t *trial) repeat(method string, again func() error) (err error) {
	t.fault.lift()
	if !t.await(settling, func() bool { err = again(); return !errors.Is(err, distlock.ErrUnavailable) }) {
		t.late(invariant.Recovery, settling, "%s went on failing after the fault", method)
	}
	t.step("%s is repeated: %s", method, history.OutcomeOf(err))
	return err
}

// ask makes a call that meets no fault of its own. An earlier fault may still delay the answers, so it
// repeats the call until the nodes have answered.
func (t *trial) ask(method string, call func() error) error {
	if err := call(); !errors.Is(err, distlock.ErrUnavailable) {
		return err
	}
	return t.repeat(method, call)
}

// lostCopies are requests whose connections broke before they arrived. A network may still deliver them.
type lostCopies struct {
	mu       sync.Mutex
	requests []request
}

func (c *lostCopies) add(r request) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.requests = append(c.requests, r)
}

func (c *lostCopies) take() []request {
	c.mu.Lock()
	defer c.mu.Unlock()
	taken := c.requests
	c.requests = nil
	return taken
}

// deliverCopies executes the requests that were cut off. The library guards against a copy for as long as
// its lease would last, so old ones stay lost.
func (t *trial) deliverCopies() {
	var nodes nodeSet
	for _, r := range t.copies.take() {
		if t.brief || time.Since(r.at) > 2*settling {
			continue
		}
		args := make([]any, len(r.words))
		for i, word := range r.words {
			args[i] = word
		}
		_, _ = t.cluster.Nodes[r.node].Do(t.ctx, args...) // nobody waits for the reply
		nodes |= 1 << r.node
	}
	if nodes != 0 {
		t.step("the requests that the partition held up arrive at %v", nodes)
	}
}

// A foreignKey is the lock of an owner outside the trial.
type foreignKey struct {
	node       int
	key, value string
	earliest   time.Time // when it expires
	latest     time.Time
}

// rob may delete the key of a lease on some nodes, or give it to another owner, if the trial has not yet done
// so. It returns the nodes that have the key.
func (t *trial) rob(l *holding) nodeSet {
	sharesKey := slices.ContainsFunc(t.held, func(x *holding) bool { return x != l && t.keyOf(x.Handle) == t.keyOf(l.Handle) })
	if !t.willRob || sharesKey || t.ended.IsZero() && t.oneIn(2) { // so that later steps get their turn
		return t.nodesWith(l)
	}
	quiet := 20*time.Millisecond + 4*t.roundTrip // for the requests that no majority needed, on new connections
	for len(l.by.requests(time.Now().Add(-quiet), l.Token())) > 0 {
		t.sleep(quiet / 2)
	}
	t.willRob, l.robbed = false, t.drawSomeNodes()
	key, usurper, ttl := t.keyOf(l.Handle), "", t.drawTTL(false)
	if t.oneIn(2) {
		usurper = pick(t, uuid.NewString(), l.Token()+"0") // tokens must be compared in full
	}
	for i := range t.n {
		switch began := time.Now(); {
		case !l.robbed.has(i):
		case usurper == "":
			t.do(i, "del", key)
		default:
			t.do(i, "set", key, usurper, "px", ttl.Milliseconds())
			t.foreign = append(t.foreign, foreignKey{i, key, usurper, began.Add(ttl), time.Now().Add(ttl)})
		}
	}
	t.step("on %v, the key %q of %s is deleted%s", l.robbed, l.Key(), l.by.name, onlyIf(usurper != "", " and taken"))
	have := t.nodesWith(l)
	l.isDoomed = have.len() < t.quorum
	return have
}

// removeForeign deletes the keys of other owners, after a last look at them.
func (t *trial) removeForeign() {
	t.auditForeign()
	for _, k := range t.foreign {
		t.do(k.node, "del", k.key)
	}
	t.foreign = nil
}
