package server

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/alicebob/miniredis/v2/server"
)

// replication imitates the replicas of an embedded server. Redis promises a client nothing about a write
// until WAIT has confirmed it. So these replicas lag as far as they may: they get the data only then,
// and only as many of them as WAIT asks for, the last ones first.
// They do not imitate that WAIT covers only the writes of its own connection.
type replication struct {
	mu       sync.Mutex // held while the data is copied
	isMaster bool       // the server has or had replicas
	replicas []*Embedded
	count    atomic.Int64 // of replicas, for scripts, which must not wait for mu
}

// AddReplica makes r a replica of e, and replaces its data. Clients must not use r until RemoveReplica.
func (e *Embedded) AddReplica(ctx context.Context, r *Embedded) error {
	e.replication.mu.Lock()
	defer e.replication.mu.Unlock()
	e.replication.isMaster, e.replication.replicas = true, append(e.replication.replicas, r)
	e.replication.count.Add(1)
	return e.copyTo(ctx, r)
}

// RemoveReplica ends the replication to r, which keeps its data.
func (e *Embedded) RemoveReplica(r *Embedded) {
	e.replication.mu.Lock()
	defer e.replication.mu.Unlock()
	e.replication.replicas = slices.DeleteFunc(e.replication.replicas, func(x *Embedded) bool { return x == r })
	e.replication.count.Store(int64(len(e.replication.replicas)))
}

func (e *Embedded) copyTo(ctx context.Context, replicas ...*Embedded) error {
	keys, err := snapshot(ctx, e.Admin())
	if err != nil {
		return err
	}
	for _, r := range replicas {
		r.mu.Lock()
		m := r.m
		r.mu.Unlock()
		m.FlushAll()
		for _, k := range keys {
			err = errors.Join(err, k.restore(m))
		}
	}
	return err
}

// wait answers WAIT, unless the server never had a replica. timeout is in milliseconds.
func (e *Embedded) wait(c *server.Peer, count, timeout string) bool {
	wanted, _ := strconv.Atoi(count)
	e.replication.mu.Lock()
	isMaster, replicas := e.replication.isMaster, e.replication.replicas
	confirmed := min(max(wanted, 0), len(replicas))
	if confirmed > 0 && e.copyTo(context.Background(), replicas[len(replicas)-confirmed:]...) != nil {
		confirmed = 0
	}
	e.replication.mu.Unlock()
	if !isMaster {
		return false
	}
	if confirmed < wanted {
		ms, _ := strconv.Atoi(timeout)
		time.Sleep(time.Duration(ms) * time.Millisecond)
	}
	c.WriteInt(confirmed)
	return true
}
