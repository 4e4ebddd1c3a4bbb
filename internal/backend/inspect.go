package backend

import "time"

// An InspectRequest asks who owns a lock or one permit.
type InspectRequest struct {
	Limits
	OnVote func(Vote)

	Key string

	// OwnerOnly means that Inspect returns as soon as the owner is certain, and does not count readers. Otherwise it waits
	// for all nodes.
	OwnerOnly bool

	// NeedsSuccess means that the caller holds the lock, and that its job depends on InspectResult.Succeeded. A node then
	// rejects the request if the program's own data has the name of that record, so that no success could be stored.
	NeedsSuccess bool

	// ExcludesTwin means that a success does not count if the completion record of another lock shows it to be that lock's.
	// On Redis, the locks a and {a} share the record of the last success. The user may lack the permission for the other lock.
	ExcludesTwin bool

	// TTL and LeaseLeft, with NeedsSuccess, are those of the caller's lease. They only rank the request, as in
	// ExtendRequest.
	TTL, LeaseLeft time.Duration
}

// An InspectResult is Agreed if it is certain that one owner has a majority, or that none has. It is never Denied. A
// node's vote is Granted if the key is free there, and Refused if it has an owner.
type InspectResult struct {
	Decision

	// Succeeded is the time since the last Complete that any node knows of, whatever the verdict. It is rounded down, but
	// not to 0, which means that no node knows of one.
	Succeeded time.Duration

	// Held means that the verdict is Agreed and that one owner has a majority. The other fields are zero without it.
	Held         bool
	Owner        string        // the value of the key: a token, the record of a success, or owner.Readers
	FencingToken int64         // of the owner; 0 if it has none, or no majority agrees on it
	Remaining    time.Duration // for how long the owner keeps its majority; 0 if the key never expires
	Readers      int           // how many hold the lock, unless the request was OwnerOnly
}

// A ListRequest asks for the locks whose keys begin with Prefix. Its limits bound each request to a node, not the search.
type ListRequest struct {
	Limits
	OnVote func(Vote) // not called for the nodes that are still searching when the verdict is certain

	Prefix string // with Config.KeyPrefix

	// OnInspected, if not nil, may get a key in place of ListResult.Keys, if the search has shown what Inspect would
	// return for it. That result is Agreed and Held. The calls do not overlap, and end before List returns.
	OnInspected func(key string, res InspectResult)
}

// A ListResult is Agreed if a majority has searched all of its keys, which a node shows by the vote Granted. It is never
// Denied.
type ListResult struct {
	Decision

	// Keys, if Agreed, has the key of each lock and permit that is held throughout the call, in any order, unless
	// OnInspected got it. It may also have duplicates, locks that are not held, and the keys that are stored beside a
	// lock, such as its fencing counter. It has no data for which Inspect fails.
	Keys []string
}
