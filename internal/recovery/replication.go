package recovery

import "slices"

// A Replication is what a master reports about its replicas, and about the servers that could start
// a failover. Most of it comes from INFO replication.
type Replication struct {
	ID          string // master_replid; "" if the server is a replica
	Predecessor string // master_replid2, which after a promotion is the ID of the old master

	// IsActive means that the server has a replication backlog. It has one if it has a replica, and
	// for about an hour after it has lost its last replica or has been promoted.
	IsActive bool
	Offset   int64     // of the master's stream of writes
	Replicas []Replica // those that are online

	// These two come from lib/deciders.lua, and are zero unless the request has asked for them.
	Sentinels     int  // how many clients subscribe to the Sentinels' hello channel on this master
	IsPartitioned bool // most masters of its Cluster have left a ping unanswered for 3 s
}

// lists reports whether the master lists the replica at addr, late or not.
func (r Replication) lists(addr string) bool {
	return slices.ContainsFunc(r.Replicas, func(replica Replica) bool { return replica.Addr == addr })
}

// A Replica is one replica as its master lists it in INFO replication.
type Replica struct {
	Addr   string // host and port, in the form that a Sentinel's Hello has
	Offset int64  // up to which the replica has acknowledged the master's writes
	IsLate bool   // its lag is 2 s or more, although an acknowledgement is due each second
}
