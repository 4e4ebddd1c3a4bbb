package node

import (
	"context"
	"maps"
	"sync"

	"github.com/lilith/distlock/internal/backend"
)

// A record is what this process knows about one token on one node. Both states only move to the right:
//
//	requests:  sentOnce → unsent → copied
//	use:       inUse → released → abandoned
//
// A token without a record is in the first states, as nearly all leases are until their release.
type record struct {
	requests requests
	use      use
	written  uint64 // the count of its class when it was last written: see records
}

// requests says what has become of the requests that set the key to a token.
type requests uint8

const (
	sentOnce requests = iota // as far as is known
	unsent                   // none has left, or the node has replied with an error, so it needs no clean-up
	copied                   // a copy or a repair may still arrive, so the release must leave a tombstone
)

// A use says whether a token is still wanted. A key whose token is not inUse is a leftover, which this
// process deletes wherever it meets it. So only a value that this Locker has made may leave inUse:
// another owner may hold a resumed token again.
type use uint8

const (
	inUse     use = iota
	released      // its release has returned, but may still be in flight, or be lost in a failover
	abandoned     // its attempt or its release has failed
)

// NoteFailure notes that the attempt of token has failed, and sends nothing. The Locker must have made the token.
func (n *Node) NoteFailure(token string) { n.records.note(token, record{use: abandoned}) }

// NoteRelease notes that the release of req has returned.
func (n *Node) NoteRelease(req *backend.ReleaseRequest) {
	if !req.Resume {
		n.records.note(req.Token, record{use: released})
	}
}

// noteEndOfCopied is NoteRelease for a token that this Locker has made, if a copy of its acquisition may
// still come.
func (n *Node) noteEndOfCopied(token string) {
	if n.isCopied(token) {
		n.records.note(token, record{use: released})
	}
}

// Abandon deletes the lock of req, also if a request that sets it is still in flight. It does not wait.
// The clean-up tries until the node answers or the key has expired. A resumed token gets only one try.
func (n *Node) Abandon(ctx context.Context, req *backend.ReleaseRequest) {
	if !req.Resume {
		n.abandon(leftover{ctx: ctx, key: req.Key, token: req.Token, ttl: req.TTL})
		return
	}
	once := *req
	once.Abandon, once.MajorityTimeout = true, 0
	n.Start(ctx, Release(&once), func(Reply) {})
}

// AbandonQuietly is Abandon for a failed attempt whose clean-up must notify no waiter.
func (n *Node) AbandonQuietly(ctx context.Context, req *backend.ReleaseRequest) {
	n.abandon(leftover{ctx: ctx, key: req.Key, token: req.Token, ttl: req.TTL, isQuiet: true})
}

// abandon is Abandon for a token that the Locker has made.
func (n *Node) abandon(l leftover) {
	if n.mayHave(l.token) {
		n.cleanup.add(l)
	}
}

func (n *Node) mayHave(token string) bool    { return n.records.of(token).requests != unsent }
func (n *Node) isCopied(token string) bool   { return n.records.of(token).requests == copied }
func (n *Node) hasGivenUp(token string) bool { return n.records.of(token).use != inUse }

// isOwnLeftover reports whether an acquisition was refused because of a token that this process has
// given up.
func (n *Node) isOwnLeftover(reply Reply) bool {
	return reply.Outcome == backend.Refused && n.hasGivenUp(reply.token)
}

// records has the records of one node. It forgets a record after so many later writes to records of the
// same class. The classes keep the many plain releases from displacing the few tokens that need clean-up.
// Forgetting is safe: at worst, a leftover stays until it expires.
type records struct {
	mu      sync.Mutex
	byToken map[string]record
	writes  [len(keptWrites)]uint64 // by class
	sweepAt int                     // the size of byToken at which old records are deleted
}

// The classes of records.
const (
	plainRelease = iota
	neverSent    // to a node that hangs
	copiedLease
	uncertain // a key may be left, or a request may still set it
)

var keptWrites = [...]uint64{plainRelease: 512, neverSent: 4096, copiedLease: maxLeftovers, uncertain: 2 * maxLeftovers}

func (r record) class() int {
	switch {
	case r.requests == copied && r.use == inUse:
		return copiedLease
	case r.requests == copied || r.use == abandoned:
		return uncertain
	case r.requests == unsent:
		return neverSent
	}
	return plainRelease
}

func (rs *records) of(token string) record {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	return rs.byToken[token]
}

// note moves the record of token to the states of news, unless it is further already.
func (rs *records) note(token string, news record) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	r := rs.byToken[token]
	r.requests, r.use = max(r.requests, news.requests), max(r.use, news.use)
	rs.writes[r.class()]++
	r.written = rs.writes[r.class()]
	rs.byToken[token] = r
	if len(rs.byToken) >= rs.sweepAt {
		maps.DeleteFunc(rs.byToken, func(_ string, r record) bool {
			return rs.writes[r.class()]-r.written >= keptWrites[r.class()]
		})
		rs.sweepAt = len(rs.byToken) + len(rs.byToken)/2 + 1
	}
}
