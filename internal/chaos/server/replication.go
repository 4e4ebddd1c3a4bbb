package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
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

// A role is what INFO replication says about an embedded server.
type role struct {
	id, previousID string // master_replid and master_replid2; the latter is "" unless the server was promoted
	isReplica      bool
	hasBacklog     bool // the server takes part in replication
}

func (r role) promoted() role { return role{id: newID(), previousID: r.id, hasBacklog: true} }

// info returns the section of INFO for a server with so many replicas.
func (r role) info(replicas int) string {
	name, backlog := "master", 0
	if r.isReplica {
		name = "slave"
	}
	if r.hasBacklog {
		backlog = 1
	}
	text := fmt.Sprintf("# Replication\r\nrole:%s\r\nconnected_slaves:%d\r\n", name, replicas)
	for i := range replicas {
		text += fmt.Sprintf("slave%d:state=online\r\n", i)
	}
	return text + fmt.Sprintf("master_replid:%s\r\nmaster_replid2:%s\r\nrepl_backlog_active:%d\r\n",
		r.id, cmp.Or(r.previousID, strings.Repeat("0", len(r.id))), backlog)
}

var promotedMaster = regexp.MustCompile(`(?s)role:master.*master_replid:(\w+).*master_replid2:0*[1-9a-f]`)

// OldPromotionMarker returns the value of a marker which says that the server was promoted long ago: see design/format.md.
// info is its INFO replication. The result is "" unless that shows a promotion.
func OldPromotionMarker(info string) string {
	match := promotedMaster.FindStringSubmatch(info)
	if match == nil {
		return ""
	}
	return "promotion " + match[1] + " 1"
}

// AddReplica makes r a replica of e, and replaces its data. Clients must not use r until RemoveReplica.
func (e *Embedded) AddReplica(ctx context.Context, r *Embedded) error {
	e.replication.mu.Lock()
	defer e.replication.mu.Unlock()
	e.replication.isMaster, e.replication.replicas = true, append(e.replication.replicas, r)
	e.replication.count.Add(1)
	e.mu.Lock()
	e.role.hasBacklog = true
	id := e.role.id
	e.mu.Unlock()
	r.mu.Lock()
	r.role = role{id: id, isReplica: true, hasBacklog: true}
	r.mu.Unlock()
	return e.copyTo(ctx, r)
}

// RemoveReplica promotes r if it is a replica of e. It keeps its data.
func (e *Embedded) RemoveReplica(r *Embedded) {
	e.replication.mu.Lock()
	defer e.replication.mu.Unlock()
	if !slices.Contains(e.replication.replicas, r) {
		return
	}
	r.mu.Lock()
	r.role = r.role.promoted()
	r.mu.Unlock()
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
