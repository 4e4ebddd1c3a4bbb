package probes

import (
	"context"
	"net"
	"net/http"
	"slices"
	"sync"
)

// The port needs no login. These limits keep its clients from taking the descriptors and the memory
// that the lock and the command need.
const (
	maxConnections  = 64      // apart from those of waiting probes
	maxWaiting      = 64      // probes that wait for the command
	maxHeaderBytes  = 1 << 10 // net/http allows 4 KiB more
	maxHeaderFields = 64      // of a waiting probe; a field takes far more memory than its bytes
)

// A queue admits each newcomer, and displaces its oldest member if it is full. If it refused the
// newcomer, idle clients could lock the kubelet out.
type queue struct {
	limit int

	mu      sync.Mutex
	members []*func() // each function displaces its member
}

func (q *queue) enter(displace func()) (leave func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.members) == q.limit {
		(*q.members[0])()
		q.members = slices.Delete(q.members, 0, 1)
	}
	q.members = append(q.members, &displace)
	return func() {
		q.mu.Lock()
		defer q.mu.Unlock()
		q.members = slices.DeleteFunc(q.members, func(member *func()) bool { return member == &displace })
	}
}

// leaveKey is the key of the function that takes a request's connection out of its queue.
type leaveKey struct{}

// limitConnections makes server close each connection once maxConnections newer ones have arrived.
func limitConnections(server *http.Server) {
	connections := &queue{limit: maxConnections}
	server.MaxHeaderBytes = maxHeaderBytes
	server.ConnContext = func(ctx context.Context, conn net.Conn) context.Context {
		return context.WithValue(ctx, leaveKey{}, connections.enter(func() { _ = conn.Close() }))
	}
}

// limitWaiting gives the requests of a slow handler a queue of their own, so that idle clients cannot
// displace a probe while it waits for the command. The server must have [limitConnections].
func limitWaiting(slow http.Handler) http.Handler {
	waiting := &queue{limit: maxWaiting}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Connection", "close") // After the answer, no queue would limit the connection.
		if r.ContentLength != 0 || len(r.Header) > maxHeaderFields {
			http.Error(w, "a probe has no body and few headers", http.StatusBadRequest)
			return
		}
		ctx, cancel := context.WithCancel(r.Context())
		defer cancel()
		defer waiting.enter(cancel)()
		if leaveConnections, ok := ctx.Value(leaveKey{}).(func()); ok {
			leaveConnections()
		}
		slow.ServeHTTP(w, r.WithContext(ctx))
	})
}
