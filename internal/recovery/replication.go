package recovery

// A Replication is what a master says about its replicas.
type Replication struct {
	ID          string // its master_replid; "" if the server is a replica
	Predecessor string // its master_replid2

	// IsActive means that it has a replica, has been one, or has had one within the last hour or so.
	IsActive bool
	Offset   int64     // of its stream of writes
	Replicas []Replica // that are online

	// These are about those who could replace it: see lib/deciders.lua.
	Sentinels     int
	IsPartitioned bool // most masters of its Cluster do not answer it
}

// A Replica is a line of INFO replication.
type Replica struct {
	Addr   string // as its Sentinels know it, too
	Offset int64  // that it has acknowledged
	IsLate bool   // it has missed a report, which is due each second
}
