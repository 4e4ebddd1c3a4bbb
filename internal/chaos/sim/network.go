package sim

import (
	"cmp"
	"container/heap"
	"encoding"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"sync"
	"syscall"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock/internal/rig/twin"
)

// A network is the event queue of a simulation. Everything that happens between clients and nodes
// is an event. Events run one at a time: all goroutines that an event wakes block again before the
// next one runs.
type network struct {
	began     time.Time // in virtual time
	rand      *rand.Rand
	faultRate int // faulty messages of 1,000: see Config.Storm

	events        events
	numEvents     uint64 // number of events so far; orders events of the same instant
	handOvers     int    // executed hand-over requests
	notifications int    // notifications sent to subscribers

	// mu guards the fields that the clients' goroutines use.
	mu        sync.Mutex
	inbox     []*request
	wake      chan struct{}
	suspended time.Duration // total time that the clients' machine was suspended
}

// A request is one command from a client to a node.
type request struct {
	client  *client
	node    *node
	args    []any
	replied chan reply

	subscription *subscription // not nil if it is sent on a subscription; it then has no reply
}

type reply struct {
	value any
	err   error
}

func newNetwork(r *rand.Rand, faultRate int) *network {
	return &network{began: time.Now(), rand: r, faultRate: faultRate, wake: make(chan struct{}, 1)}
}

// now returns the time of the history: virtual time plus the time that the clients' machine was
// suspended.
func (n *network) now() time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	return time.Since(n.began) + n.suspended
}

// suspend suspends the clients' machine. All other clocks continue.
func (n *network) suspend(d time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.suspended += d
}

// marshalArgs returns the arguments as the server receives them. Like go-redis, it calls
// MarshalBinary where it is implemented.
func marshalArgs(args []any) []any {
	written := slices.Clone(args)
	for i, arg := range args {
		if m, ok := arg.(encoding.BinaryMarshaler); ok {
			text, _ := m.MarshalBinary() // the library's arguments never fail
			written[i] = string(text)
		}
	}
	return written
}

// roundTrip sends a command and waits for the reply or the deadline, like a socket. go-redis calls
// it on the goroutine of the request.
func (n *network) roundTrip(c *client, to *node, cmd redis.Cmder) error {
	c.waitUnpausedFor(to)
	if c.isDead() {
		return net.ErrClosed
	}
	if to.refuses() {
		time.Sleep(time.Duration(to.index+1)*20*time.Microsecond + skew()) // nodes fail one after another
		return &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
	}
	r := &request{client: c, node: to, args: marshalArgs(cmd.Args()), replied: make(chan reply, 1)}
	n.post(r)
	// Each node has a different deadline, because Go fires timers of the same instant in any order.
	expired := time.NewTimer(c.readTimeout + time.Duration(to.index+1)*c.deadlineOffset + skew())
	defer expired.Stop()
	select {
	case a := <-r.replied:
		c.waitUnpausedFor(to)
		return twin.Answer(cmd, a.value, a.err)
	case <-c.run.closed:
		return redis.ErrClosed
	case <-expired.C:
	}
	c.waitUnpausedFor(to)
	select { // the reply arrived while the client was paused
	case a := <-r.replied:
		return twin.Answer(cmd, a.value, a.err)
	default:
		return &net.OpError{Op: "read", Net: "tcp", Err: os.ErrDeadlineExceeded}
	}
}

// skew returns less than a microsecond to add to a fixed delay. Sums of fixed delays would often
// end at the same instant as one of the library's timers, and Go fires such timers in random order.
// The result depends only on the virtual time, so the order of the callers does not matter.
func skew() time.Duration {
	return time.Duration(rand.NewPCG(uint64(time.Now().UnixNano()), 0).Uint64() % uint64(time.Microsecond))
}

func (n *network) post(r *request) {
	n.mu.Lock()
	n.inbox = append(n.inbox, r)
	n.mu.Unlock()
	select {
	case n.wake <- struct{}{}:
	default:
	}
}

// schedule runs f after the given time.
func (n *network) schedule(in time.Duration, f func()) {
	n.numEvents++
	heap.Push(&n.events, &event{time.Since(n.began) + in, n.numEvents, f})
}

// run runs events until the given virtual time.
func (n *network) run(until time.Duration) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		synctest.Wait()
		n.sendPosted()
		now := time.Since(n.began)
		next := until
		if len(n.events) > 0 {
			next = min(next, n.events[0].at)
		}
		if next > now {
			timer.Reset(next - now)
			select {
			case <-timer.C:
			case <-n.wake:
			}
			continue
		}
		if len(n.events) == 0 || n.events[0].at > now {
			return
		}
		heap.Pop(&n.events).(*event).run()
	}
}

// sendPosted sends the requests that clients have posted. It sorts them, so that the order does not
// depend on the scheduling of goroutines.
func (n *network) sendPosted() {
	n.mu.Lock()
	inbox := n.inbox
	n.inbox = nil
	n.mu.Unlock()
	slices.SortStableFunc(inbox, func(a, b *request) int {
		return cmp.Or(cmp.Compare(a.client.name, b.client.name), cmp.Compare(a.node.index, b.node.index),
			slices.CompareFunc(a.operands(), b.operands(), compareArgs), slices.CompareFunc(a.args, b.args, compareArgs))
	})
	for _, r := range inbox {
		n.send(r)
	}
}

// operands returns the arguments after a script's hash. They sort first, so that a seed keeps its
// history when a comment in a script changes.
func (r *request) operands() []any { return r.args[min(2, len(r.args)):] }

func compareArgs(a, b any) int {
	x, xIsString := a.(string)
	y, yIsString := b.(string)
	if xIsString && yIsString {
		return cmp.Compare(x, y)
	}
	return 0
}

// send schedules the arrival of a request.
func (n *network) send(r *request) {
	if r.subscription != nil {
		n.sendCommand(r)
		return
	}
	there := n.latency(r.client)
	n.schedule(there, func() { r.node.receive(r) })
	if n.rand.IntN(1000) < n.faultRate/5 {
		// The connection breaks. The request may still reach the node.
		n.schedule(n.latency(r.client), func() { r.deliver(reply{err: io.EOF}) })
	}
}

// latency returns a random delay. Most are below a millisecond. If the network has faults, some
// exceed the node timeout.
func (n *network) latency(c *client) time.Duration {
	if n.rand.IntN(1000) < n.faultRate {
		return between(n.rand, 0, 2*c.nodeTimeout)
	}
	return between(n.rand, 20*time.Microsecond, 900*time.Microsecond)
}

// deliver delivers the reply, unless the request already has one.
func (r *request) deliver(a reply) {
	select {
	case r.replied <- a:
	default:
	}
}

// An event is a function that runs at a virtual time.
type event struct {
	at     time.Duration
	number uint64
	run    func()
}

// events is a heap, ordered by time.
type events []*event

func (e events) Len() int { return len(e) }
func (e events) Less(i, j int) bool {
	return e[i].at < e[j].at || e[i].at == e[j].at && e[i].number < e[j].number
}
func (e events) Swap(i, j int) { e[i], e[j] = e[j], e[i] }

// Push implements [heap.Interface].
func (e *events) Push(x any) { *e = append(*e, x.(*event)) }

// Pop implements [heap.Interface].
func (e *events) Pop() any {
	last := len(*e) - 1
	x := (*e)[last]
	*e = (*e)[:last]
	return x
}
