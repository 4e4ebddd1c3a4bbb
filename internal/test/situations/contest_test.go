//go:build integration

package situations_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/tier"
)

// A contest is a program during a failover. Its holder leads, and takes new leases of each kind. Its rivals
// want each of them, and keep what they get.
type contest struct {
	t       *testing.T
	cfg     distlock.Config
	began   time.Time
	ctx     context.Context
	stop    func() // ends the calls, and waits for them
	running sync.WaitGroup

	holder *distlock.Locker
	leader *distlock.Handle
	keys   atomic.Int64 // how many the holder has asked for

	mu       sync.Mutex
	leases   map[string][]share
	own      []*distlock.Handle // the holder's
	overlaps map[string]string  // a description for each key that has had too many owners
}

// A share is a lease, and how many halves of its key it has.
type share struct {
	*distlock.Handle
	halves int
	who    string
	since  time.Duration
}

// startContest starts a holder, and a rival that waits for its leases on "leader" and on "brief".
func startContest(t *testing.T, cfg distlock.Config, holder, standby []redis.UniversalClient) *contest {
	c := &contest{t: t, cfg: cfg, began: time.Now(), leases: map[string][]share{}, overlaps: map[string]string{}}
	ctx, cancel := context.WithCancel(t.Context())
	c.ctx, c.stop = ctx, func() { cancel(); c.running.Wait() }
	c.holder = c.process(holder)
	rival := c.process(standby)
	t.Cleanup(c.stop)
	c.leader = mustLock(t, c.holder, "leader", distlock.WithAutoExtend())
	c.note(c.leader, 2, "the holder")
	c.note(mustLock(t, c.holder, "brief", distlock.WithAutoExtend(), distlock.WithTTL(3*time.Second)), 2, "the holder")
	for _, key := range []string{"leader", "brief"} {
		c.running.Go(func() { c.take(rival, "the standby", key, 2, distlock.WithWait(time.Hour), distlock.WithAutoExtend()) })
	}
	return c
}

// process returns a Locker that is closed with the test. Its master may be gone by then, so an error is no fault.
func (c *contest) process(clients []redis.UniversalClient) *distlock.Locker {
	l, err := lockerOn(c.cfg, clients...)
	require.NoError(c.t, err)
	c.t.Cleanup(func() { _ = l.Close() })
	return l
}

func (c *contest) take(l *distlock.Locker, who, key string, halves int, opts ...distlock.Option) bool {
	h, err := l.Acquire(c.ctx, key, opts...)
	if err == nil {
		c.note(h, halves, who)
	}
	return err == nil
}

// note compares a new lease with the others of its key.
func (c *contest) note(h *distlock.Handle, halves int, who string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if who == "the holder" {
		c.own = append(c.own, h)
	}
	key := h.Key()
	c.leases[key] = append(c.leases[key], share{h, halves, who, time.Since(c.began)})
	c.leases[key] = slices.DeleteFunc(c.leases[key], func(s share) bool { return !s.IsHeld() })
	var sum int
	var owners string
	for _, s := range c.leases[key] {
		sum += s.halves
		owners += fmt.Sprintf(" %s since %.2f s;", s.who, s.since.Seconds())
	}
	if sum > 2 && c.overlaps[key] == "" {
		c.overlaps[key] = owners
	}
}

func (c *contest) logf(format string, args ...any) {
	c.t.Helper()
	c.t.Logf("%.2f s: %s", time.Since(c.began).Seconds(), fmt.Sprintf(format, args...))
}

// every calls do at once and after each pause, until the contest is stopped.
func (c *contest) every(pause time.Duration, do func()) {
	c.running.Go(func() {
		for ; c.ctx.Err() == nil; time.Sleep(pause) {
			do()
		}
	})
}

// Of ten keys, one has a reader and one has two permits. Half of the leases are renewed.
func contestKey(i int64) string { return fmt.Sprint("job:", i) }
func hasReader(i int64) bool    { return i%10 == 3 }
func hasPermits(i int64) bool   { return i%10 == 6 }

// startTaking asks for a hundred keys in the first two seconds, and then for five a second. Without the tag long
// it asks for fewer, because a busy machine must restore them within the pause.
func (c *contest) startTaking() {
	c.every(20*time.Millisecond, func() {
		i := c.keys.Add(1)
		if i > tier.Size[int64](10, 100) {
			defer time.Sleep(180 * time.Millisecond)
		}
		opts, halves := []distlock.Option{distlock.WithWait(0)}, []int{2}
		if i/10%2 == i%2 {
			opts = append(opts, distlock.WithAutoExtend())
		}
		if hasReader(i) {
			opts, halves = append(opts, distlock.WithShared()), []int{1}
		} else if hasPermits(i) {
			opts, halves = append(opts, distlock.WithPermits(2)), []int{1, 1}
		}
		for _, n := range halves {
			c.running.Go(func() { c.take(c.holder, "the holder", contestKey(i), n, opts...) })
		}
	})
}

// challenge starts a new process. Each second it tries all keys of the holder, and the next few, which an old master must
// then not grant. A try waits out a pause, so it comes at the earliest moment.
func (c *contest) challenge(clients []redis.UniversalClient) (newcomer *distlock.Locker) {
	l := c.process(clients)
	c.t.Cleanup(c.stop)
	var isBusy sync.Map // the keys that it has, or is asking for
	try := func(key string, halves int, opts ...distlock.Option) {
		if _, is := isBusy.LoadOrStore(key, true); !is {
			c.running.Go(func() {
				if !c.take(l, "the newcomer", key, halves, append(opts, distlock.WithWait(0))...) {
					isBusy.Delete(key)
				}
			})
		}
	}
	c.every(time.Second, func() {
		try("leader", 2)
		try("brief", 2)
		for i := range c.keys.Load() + 3 {
			if hasPermits(i) {
				try(contestKey(i), 1, distlock.WithPermits(2))
			} else {
				try(contestKey(i), 2)
			}
		}
	})
	return l
}

// hasNewLeader reports whether a rival leads.
func (c *contest) hasNewLeader() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.ContainsFunc(c.leases["leader"], func(s share) bool { return s.Handle != c.leader })
}

// finish stops the contest, and returns the locks that have had two owners.
func (c *contest) finish() (overlaps []string) {
	c.stop()
	for _, key := range slices.Sorted(maps.Keys(c.overlaps)) {
		overlaps = append(overlaps, key+":"+c.overlaps[key])
	}
	return overlaps
}

// lost returns how many leases of the holder have ended.
func (c *contest) lost() int {
	return len(slices.DeleteFunc(slices.Clone(c.own), (*distlock.Handle).IsHeld))
}

// A match is a contest with an empty Config, and a control without the recovery on the same servers.
type match struct {
	t             *testing.T
	main, control *contest
	newcomer      *distlock.Locker // the latest one of main
}

type connector func() []redis.UniversalClient

func startMatch(t *testing.T, prefix string, holder, standby connector) *match {
	return &match{
		t:       t,
		main:    startContest(t, distlock.Config{KeyPrefix: prefix}, holder(), standby()),
		control: startContest(t, distlock.Config{KeyPrefix: prefix + "control:", NoRecovery: true}, holder(), standby()),
	}
}

func (m *match) startTaking() {
	m.main.logf("the event begins")
	m.main.startTaking()
	m.control.startTaking()
}

func (m *match) challenge(connect connector) {
	m.main.logf("a new master")
	m.newcomer = m.main.challenge(connect())
	m.control.challenge(connect())
}

// awaitGrants returns when the new master has been granting locks for two rounds of the newcomer.
func (m *match) awaitGrants() {
	h, err := m.newcomer.WaitForLock(background, "afterwards", failoverTimeout)
	require.NoError(m.t, err)
	m.main.logf("the new master grants")
	_ = h.Release(background)
	time.Sleep(2 * time.Second)
}

// requireOneOwner ends the match, and returns how many locks of the control have had two owners.
func (m *match) requireOneOwner() (inControl int) {
	overlaps := m.main.finish()
	inControl = len(m.control.finish())
	m.main.logf("%d leases, %d ended, %d with two owners, %d in the control; the leader: %v",
		len(m.main.own), m.main.lost(), len(overlaps), inControl, m.main.leader.Err())
	require.Empty(m.t, overlaps, "locks with two owners")
	return inControl
}

// requireLeader requires that the leader has kept its lease, and that the new master extends it.
func (m *match) requireLeader() {
	require.NoError(m.t, whenAvailable(func() error { return m.main.leader.Extend(background, 0) }), "the leader")
}
