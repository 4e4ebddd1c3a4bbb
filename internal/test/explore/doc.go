// Package explore checks the rules of the library on its real code. It has only tests.
//
// Each program in programs_test.go runs real Lockers, their transport and their scripts on virtual time,
// with nodes of package twin. A step of a run is a request to one node, or a pause between two
// processes. A plan gives some steps a fault from faults_test.go. outages_test.go has further programs,
// with faults that end. recovery_test.go, promotions_test.go and failovers_test.go have those for restarts
// and failovers. The search tries every plan, the shorter ones first, and checks the rules of
// rules_test.go and service_test.go after each event. It draws nothing at random.
//
//	go test ./internal/test/explore                                        # a seventh of the single faults
//	go test -tags integration ./internal/test/explore                      # every single fault
//	DISTLOCK_PAIRS=1 go test ./internal/test/explore -run Pairs -timeout 0 # every pair; 20 for every 20th
//	DISTLOCK_PAIRS=241 go test -v ./internal/test/explore                  # prints the number of plans
//
// A failure prints the shortest plan that breaks a rule, its events, and the command that repeats
// it. With -v, that command also prints a run that passes. DESIGN.md has the rules, and
// design/tests.md says what the search does not cover.
//
// # Faults
//
//   - A request is late or lost, or runs after its connection has broken. A reply is late, lost or
//     an error. A key is deleted or taken.
//   - A node is gone, or is dead, hung or evicting after a contested vote. It comes back empty,
//     from a snapshot or from an append-only file, or is flushed.
//   - A replica lags, and the master fails over to either of two. The replaced master goes on
//     serving, a replica comes over late, or the failover is undone.
//   - The clock of a node or of the clients is wrong, or is corrected. Six idle minutes pass. Each
//     node's clock is always 1 % fast.
//
// The programs with outages have faults that end: a pause, a hang, errors of Redis or of a proxy,
// and a failover. They also try a cancellation or a shutdown at each request, callers with
// different bounds, and a server that is half busy with renewals.
//
// The programs promotion* and sentinels* add partitions, silent Sentinels, and a replica that dies
// or hangs. Their replicas acknowledge once a second, their Sentinels publish hellos, and
// connections outside the pool stay with an old master. They get the other faults only after a
// failover. A control shows that each failover gives two holders with NoRecovery.
//
// # Restarts
//
// Each program without a guard gets restarts, apart from those with outages. The programs on
// fencing tokens set NoRecovery, because the pause would hide a token that does not rise. For the
// others, the explorer requires the following:
//
//   - There is one holder if its requests to the restarted node lose at most one second during the
//     pause, where a failed request counts as half a second. On a quorum there is one holder
//     whatever it does, except in the two cases of mayOverlapAfterRestart.
//   - No request changes another holder's key. The exception is a restoration, which may replace a
//     key from before the restart if that is an earlier holder's or a failed attempt's.
//   - A node grants nothing in its pause, unless it has loaded data and another node of its quorum,
//     past its own pause, has found the lock free. It takes back no key that it has confirmed since
//     the restart, and none after another writer.
package explore
