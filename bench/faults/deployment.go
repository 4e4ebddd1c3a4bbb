package main

import (
	"time"

	"github.com/lilith/distlock/bench/internal/server"
)

// A deployment is an arrangement of servers. Only those of a stockQuorum store anything on disk.
type deployment int

const (
	oneServer   deployment = iota
	quorum                 // three independent masters
	replicated             // a master with two replicas, behind an address that follows the master
	stockQuorum            // three independent masters with the snapshots of the stock redis.conf, older than a TTL
)

func (d deployment) isQuorum() bool { return d == quorum || d == stockQuorum }

// setUp starts the servers and both workers, and reports whether the trial goes on.
func (t *trial) setUp(d deployment, c column) bool {
	database := t.startServer(server.Options{})
	options := server.Options{Snapshots: d == stockQuorum}
	t.servers = []*server.Server{t.startServer(options)}
	if d != oneServer {
		t.servers = append(t.servers, t.startServer(options), t.startServer(options))
	}
	if t.ctx.Err() != nil {
		return false
	}
	// The warm-up needs only a majority, but no master may still be within its guard or its pause. Redis counts
	// its uptime in whole seconds.
	age := c.guard
	if d == stockQuorum {
		age = max(age, ttl)
	}
	ready := time.Now().Add(max(age+2*time.Second, server.PauseAge))
	masters := t.servers
	if d == replicated {
		masters = t.servers[:1]
		t.replication = t.startLink(masters[0])
		if t.replication == nil {
			return false
		}
		for i, replica := range t.servers[1:] {
			t.check(replica.FollowThrough(t.ctx, t.replication.addr(), masters[0], i+1))
		}
	}
	job := Job{Column: c.name, Replicated: d == replicated, Database: database.Addr()}
	t.first, t.second = t.startWorker(job, masters), t.startWorker(job, masters)
	if t.ctx.Err() == nil {
		t.warmUp(t.first)
		t.warmUp(t.second)
		sleep(t.ctx, time.Until(ready))
	}
	return t.ctx.Err() == nil
}

// warmUp opens a worker's connections, loads its scripts, and outlasts a guard that new servers start with.
func (t *trial) warmUp(w *worker) {
	_, granted := w.lock("warm-up", longestWait)
	t.require(granted && w.unlock(), "a call has failed before the fault")
}

// startServer returns nil if the trial has failed.
func (t *trial) startServer(o server.Options) *server.Server {
	if t.ctx.Err() != nil {
		return nil
	}
	s, err := server.Start(o)
	t.check(err)
	if err == nil {
		t.cleanUp = append(t.cleanUp, s.Close)
	}
	return s
}

// startLink returns nil if the trial has failed.
func (t *trial) startLink(to *server.Server) *link {
	l, err := newLink(to.Addr())
	t.check(err)
	if err == nil {
		t.cleanUp = append(t.cleanUp, l.close)
	}
	return l
}

func (t *trial) restart(s *server.Server) {
	s.Kill()
	t.check(s.Restart())
}

// restartCleanly stops s with SIGTERM, starts it after the downtime, and returns when it answers PING.
func (t *trial) restartCleanly(s *server.Server, downtime time.Duration) {
	if t.ctx.Err() != nil || !t.check(s.ShutDown()) {
		return
	}
	sleep(t.ctx, downtime)
	if t.check(s.Restart()) {
		t.check(s.AwaitPong())
	}
}

// promote kills the master, and moves the other replica and the workers' address to the first replica.
func (t *trial) promote() {
	old, master, replica := t.servers[0], t.servers[1], t.servers[2]
	old.Kill()
	t.check(master.Promote(t.ctx))
	t.check(replica.Follow(t.ctx, master, 1))
	t.first.links[0].moveTo(master.Addr())
	t.second.links[0].moveTo(master.Addr())
}
