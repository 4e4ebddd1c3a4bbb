package workload

import (
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos/history"
)

// A Request is what a worker asks of the [Resources]. Client processes send it as JSON.
type Request struct {
	Kind           string // OpOpen, OpWrite, OpAdd, or one of the constants below
	Client, Worker int    // Config.Index, and the worker's number

	Key, Owner     string `json:",omitempty"`
	Permit         int    `json:",omitempty"`
	Fencing, Value int64  `json:",omitempty"`
	Lease          *Moved `json:",omitempty"`

	// Audit: the client's name, when it asked for the lease, and until when it counts on the keys.
	Name         string        `json:",omitempty"`
	Since, Until time.Duration `json:",omitempty"`
}

// Audit is the kind of a request for Resources.Auditor. The answer may take as long as one from a node.
const Audit = "audit"

// The kinds of requests that are not operations of the history.
const (
	readList   = "read"  // reads the unfenced resource, for the worker's next OpAdd
	offerLease = "offer" // leaves a detached lease to the next worker that asks
	takeLease  = "take"
)

// A Reply is the answer to a [Request].
type Reply struct {
	OK    bool   `json:",omitempty"`
	Value int64  `json:",omitempty"`
	Lease *Moved `json:",omitempty"`
}

// Moved is a lease between Detach and Resume.
type Moved struct {
	Info  distlock.Info
	Grace time.Duration
}

// Resources are what the clients of a run share apart from the nodes. Each permit of a key protects
// a fenced and an unfenced resource. The zero value is ready to use, and safe for concurrent use.
type Resources struct {
	Auditor func(Request) // needed with Config.Varied

	mu    sync.Mutex
	byKey map[string]*resource
	moved []*Moved // oldest first
}

// A resource has the data of one key. The names in its register and ledger are the permits.
type resource struct {
	register history.Register
	ledger   history.Ledger
	read     map[[2]int][]int64 // the list that each worker of each client has read last
}

// Answer executes a request.
func (rs *Resources) Answer(r Request) Reply {
	if r.Kind == Audit {
		rs.Auditor(r)
		return Reply{}
	}
	rs.mu.Lock()
	defer rs.mu.Unlock()
	reply := Reply{OK: true}
	permit, worker := strconv.Itoa(r.Permit), [2]int{r.Client, r.Worker}
	switch r.Kind {
	case string(history.OpOpen):
		reply.Value, reply.OK = rs.ofLocked(r.Key).register.Open(permit, r.Owner, r.Fencing)
	case string(history.OpWrite):
		reply.OK = rs.ofLocked(r.Key).register.Write(permit, r.Owner, r.Fencing, r.Value)
	case readList:
		res := rs.ofLocked(r.Key)
		res.read[worker] = res.ledger.Read(permit)
	case string(history.OpAdd):
		res := rs.ofLocked(r.Key)
		res.ledger.Put(permit, append(res.read[worker], r.Value))
	case offerLease:
		rs.moved = append(rs.moved, r.Lease)
	case takeLease:
		if len(rs.moved) > 0 {
			reply.Lease, rs.moved = rs.moved[0], rs.moved[1:]
		}
	}
	return reply
}

func (rs *Resources) ofLocked(key string) *resource {
	if rs.byKey == nil {
		rs.byKey = make(map[string]*resource)
	}
	if rs.byKey[key] == nil {
		rs.byKey[key] = &resource{read: make(map[[2]int][]int64)}
	}
	return rs.byKey[key]
}

// Erased returns the lost updates of the unfenced resources, for History.Erased.
func (rs *Resources) Erased() []history.Erasure {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	var all []history.Erasure
	for _, key := range slices.Sorted(maps.Keys(rs.byKey)) {
		for _, e := range rs.byKey[key].ledger.Erased() {
			e.Key = key
			all = append(all, e)
		}
	}
	return all
}

// Forget frees the resources of keys that no client uses any more.
func (rs *Resources) Forget(keys []string) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	for _, key := range keys {
		delete(rs.byKey, key)
	}
	rs.moved = slices.DeleteFunc(rs.moved, func(m *Moved) bool { return slices.Contains(keys, m.Info.Key) })
}
