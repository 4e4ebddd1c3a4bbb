package scenario

import (
	"cmp"
	"context"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/chaos/proxy"
	"github.com/lilith/distlock/internal/chaos/server"
)

// An actor is a Locker that shares nothing but the nodes with other actors, as if it ran in another
// process. It reaches each node through a link of its own.
type actor struct {
	*distlock.Locker
	s       *stage
	name    string
	links   []*proxy.Proxy
	clients server.Clients // nil if a link did not start
	reaches span
	leases  []*distlock.Handle     // all that try has got
	movedTo atomic.Pointer[string] // the address of the node that has replaced its own, or nil

	mu   sync.Mutex
	sent []request
	fate func(request) proxy.Fate // may delay the request; nil: all are forwarded
}

// A request is a command that has arrived at a link.
type request struct {
	at    time.Time
	node  int
	words []string
}

// actor returns a new actor that has used each node.
func (s *stage) actor(name string) *actor { return s.newcomer(name).warmUp() }

// newcomer returns a new actor that has not sent a request yet.
func (s *stage) newcomer(name string) *actor { return s.enter(name, s.everyNode(), 0) }

// enter returns a new actor for some of the nodes, whose clock is ahead by offset.
func (s *stage) enter(name string, nodes span, offset time.Duration) *actor {
	if s.cluster == nil {
		s.start()
	}
	a := &actor{s: s, name: name, reaches: nodes}
	s.actors = append(s.actors, a)
	var logins []server.Login
	for i := range nodes.all {
		login := s.cluster.Logins[i]
		link, err := proxy.New(func(ctx context.Context) (net.Conn, error) {
			if s.cluster.isLent {
				return s.cluster.Direct(ctx, i)
			}
			return new(net.Dialer).DialContext(ctx, "tcp", *cmp.Or(a.movedTo.Load(), &login.Addr))
		}, nil)
		if err != nil {
			s.miss("a proxy did not start: %v", err)
		}
		link.SetDown(false)
		link.SetGate(func(words []string) proxy.Fate { return a.gate(request{time.Now(), i, words}) })
		throughLink := login
		throughLink.Addr = link.Addr()
		a.links, logins = append(a.links, link), append(logins, throughLink)
	}
	a.clients = s.setup.Dial(logins)
	var err error
	a.Locker, err = a.clients.NewLocker(s.cfg, offset)
	s.must(err, "creating a Locker")
	return a
}

// warmUp opens the connections, and makes the nodes known to the restart guard.
func (a *actor) warmUp() *actor {
	s, key := a.s, "warm-up:"+a.name
	for _, timed := range []bool{false, true} {
		began := time.Now()
		h, err := a.WaitForLock(s.ctx, key, s.patience())
		s.must(err, "an acquisition without a fault")
		a.awaitKeys(h)
		if timed {
			s.roundTrip = max(s.roundTrip, time.Since(began))
		}
		s.must(h.Release(s.ctx), "a release without a fault")
		key += "+"
	}
	return a
}

func (a *actor) close() {
	for _, link := range a.links {
		link.Close()
	}
	if a.clients != nil {
		a.clients.Close()
	}
	// A lease that is still renewed would go on trying until it expires, even after Close.
	for _, h := range a.leases {
		if h.IsHeld() {
			_ = h.Release(a.s.ctx) // it ends the lease, although it reaches no node
		}
	}
	if a.Locker != nil {
		_ = a.Close() // it cannot clean up without links; the keys end with the nodes, or the run deletes them
	}
}

// gate records a request, and returns the fate that the schedule has for it. Schedules are about calls, so it
// passes the watch by, although that names a key.
func (a *actor) gate(r request) proxy.Fate {
	if proxy.IsWatch(r.words) {
		return proxy.Forward
	}
	a.mu.Lock()
	a.sent = append(a.sent, r)
	fate := a.fate
	a.mu.Unlock()
	if fate == nil {
		return proxy.Forward
	}
	return fate(r)
}

func (a *actor) setFate(fate func(request) proxy.Fate) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.fate = fate
}

// hold delays the requests for which match returns true, until letGo is called.
func (a *actor) hold(match func(request) bool) (letGo func()) {
	held, letGo := context.WithCancel(a.s.ctx)
	a.setFate(func(r request) proxy.Fate {
		if match(r) {
			<-held.Done()
		}
		return proxy.Forward
	})
	return letGo
}

// requests returns the requests with the given word that have arrived since a time, in order.
func (a *actor) requests(since time.Time, word string) []request {
	a.mu.Lock()
	defer a.mu.Unlock()
	found := slices.DeleteFunc(slices.Clone(a.sent), func(r request) bool {
		return r.at.Before(since) || !slices.Contains(r.words, word)
	})
	slices.SortStableFunc(found, func(x, y request) int { return x.at.Compare(y.at) })
	return found
}

// trouble sets the faults of all links that reachOnly has left.
func (a *actor) trouble(f proxy.Faults) {
	for i := range a.reaches.all {
		a.links[i].SetFaults(f)
	}
}

// reachOnly disconnects the actor from all other nodes, for the rest of the play.
func (a *actor) reachOnly(nodes span) *actor {
	if nodes == a.reaches {
		return a
	}
	for i, link := range a.links {
		if i < nodes.from || i >= nodes.to {
			link.SetFaults(proxy.Faults{Refuse: true})
		}
	}
	a.reaches = nodes
	if nodes.len() > 0 {
		a.s.step("%s reaches only %v", a.name, nodes)
	}
	return a
}
