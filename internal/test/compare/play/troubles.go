package play

import "time"

// The troubles of a server.
const (
	none     = "none"
	refused  = "refused"  // it refuses connections, and keeps its data
	restart  = "restart"  // a proxy closes each connection, and the server comes back empty
	resets   = "resets"   // a proxy closes a connection at its first request after connectionAge, before or after running that
	hang     = "hang"     // it reads nothing, and afterwards all that was sent
	pause    = "pause"    // it holds back scripts, and serves reads
	dropped  = "dropped"  // the network drops all traffic, and forgets the connections
	loading  = "loading"  // it replies with errors
	flaky    = "flaky"    // it does so for two scripts of three, as behind a proxy with failing backends
	slow     = "slow"     // it takes world.scriptTime for each script, one after the other
	bursts   = "bursts"   // replies arrive once in each burstPeriod, as in a throttled process
	lossy    = "lossy"    // one pipeline in four arrives after retransmission
	detour   = "detour"   // the network's delay grows to detourDelay, in three seconds
	failover = "failover" // it is read-only; afterwards, the old connections lead to an empty replica
	lagging  = "lagging"  // its replica confirms nothing, and the program has set MinReplicas
	denied   = "denied"   // it rejects scripts, as after a change of permissions
	deaf     = "deaf"     // it serves scripts, but rejects subscriptions: by an error, or by closing the connection
	flush    = "flush"    // it loses its data at the beginning, and each further node a second later

	reboot      = "reboot"       // it restarts empty at the beginning, behind a proxy that keeps its connections
	forgotten   = "forgotten"    // a gateway forgets the connections at the beginning, and new ones work
	lateReplica = "late-replica" // its replica confirms after replicaLag, and the program has set MinReplicas
	moving      = "moving"       // a hand-over only releases, as while a Cluster moves the slot

	replicaLag     = 900 * time.Millisecond
	connectionAge  = 400 * time.Millisecond
	detourDelay    = 300 * time.Millisecond
	retransmission = 1400 * time.Millisecond
	slowShardDelay = 450 * time.Millisecond
	burstPeriod    = 300 * time.Millisecond
)

// jumps are troubles in which the round trip suddenly grows to the given time.
var jumps = map[string]time.Duration{"jump-0.2s": 200 * ms, "jump-0.5s": 500 * ms, "jump-0.9s": 900 * ms}

var troubles = []string{
	none, refused, restart, hang, pause, dropped, loading, flaky, slow, bursts, lossy, detour,
	failover, lagging, denied, deaf, flush, resets,
}
