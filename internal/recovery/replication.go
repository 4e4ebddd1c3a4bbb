package recovery

// A Replication is what a master says about its replicas.
type Replication struct {
	ID          string // its master_replid; a replica has that of its master
	Predecessor string // its master_replid2

	// IsActive means that it has a replica, has been one, or has had one within the last hour or so.
	IsActive bool
}
