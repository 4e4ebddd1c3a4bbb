package main

import (
	"strings"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/help"
)

const chaosUsage = `Examples:
  distlock chaos                # needs no Redis, and takes about a minute
  distlock chaos --node staging.example.com:6379 --prefix myapp:

Usage:
  distlock chaos [--processes | --node URL] [options]`

func chaosDescription() string {
	var faults []string
	for _, r := range history.Rows() {
		faults = append(faults, r.String())
	}
	return `First, each scenario injects one fault at a critical moment. Then clients
compete for locks under random faults, and every lease is checked. The summary
says what the lock has survived, and names one remedy for each other fault.

Without options, a run tests the default Config on one Redis, on a master with a
replica, and on quorums of four and five, all without persistence. --processes
needs redis-server 6.2 or later, and finds bugs that only show with a real Redis
or a killed process.

Exit codes:
  Each code has a headline in the report, and a value of conclusion in the JSON.
  0  Passed        safe          no bug was found
  1  Violated      violated      the library broke a guarantee
  2  Inconclusive  inconclusive  the run could not start or has tested too
                                 little, or a server has an unsafe setting

  A busy machine can make a run inconclusive, so let a CI job repeat a run that
  exits with 2. A run that passes can still have missed a bug.

  The headline judges the library, and the summary judges your settings. So a
  run that passes can still ask for a setting. To fail a CI job for that, use
  distlock check --strict. The summary does not know whether your work uses
  fencing tokens, or which risks you accept with check --accept.

Time and memory:
  --ttl may be from 100ms to 24h. With a TTL of several seconds or more, a run
  lasts about 45 times the TTL. Keep --restart-guard close to --ttl, or a
  restarted node does not vote for most of the run.

  Each client has a pool of connections to each node. Allow 2 MB for each such
  pair, so 60 MB for 6 clients on 5 nodes.

On your servers:
  Use staging servers, because a run adds load and scans all keys repeatedly. It
  opens about 40 to 70 connections to each server. A service with a lower limit
  would refuse your other clients, so use distlock check --features there.

  The run checks the servers as distlock check does, and then injects faults
  into its own connections through proxies. Its keys have distlock-chaos: in
  their names, and it deletes them at the end. Without --allow-destructive, it
  changes no other keys. Ctrl-C ends the run with a report. A second Ctrl-C ends
  it without deleting its keys.

  The run does not restart your servers or fail them over. It judges those
  events by the servers' settings. --failover-guard affects that verdict, but
  not the injected faults. The run does not test the Sentinels, and it tests
  only one master of a Cluster.

  The Redis user needs the usual permissions for locks on the keys of --prefix.
  Add these as needed:
    ~distlock-chaos:* ~{distlock-chaos:*  if you give no --prefix
    +config|get                           for the verdict on restarts
    +hset                                 for the fault wrongtype
    +flushall +script|flush ~*            for --allow-destructive

Scenarios:
  minority-down         Do locks go on while a minority of the nodes is down?
  majority-down         Is the holder told in time, and does nobody else get the
                        lock?
  holder-killed         Does another process take over the lock and a job of
                        Once, and how soon?
  holder-cut-off        Is a partitioned holder told to stop before the next
                        holder starts?
  holder-paused         What happens to a write after a long pause?
  restart-without-data  Can a lock get two holders if nodes restart empty?
  rolling-restart       How many calls fail while the nodes of a quorum restart
                        in turn, and does the holder keep its lock?
  failover              Can a lock get two holders if a replica that lacks it is
                        promoted, with and without FailoverGuard?
  clock-jump            Can a lock get two holders if a node's clock jumps?
  client-clock          Do fencing tokens rise when the clients' clocks differ?
  replies-lost          Is a key left behind, or a free lock reported as held?
  replies-late          Is a reply accepted after the lease has ended?
  network-split         Does a side without a majority get the lock?
  key-deleted           What does an eviction or a DEL do, and can the lease
                        come back?
  extension             After Extend, does the key last as long as the holder
                        expects, including its grace period?
  permits               Can clients on different nodes exceed the number of
                        permits?
  readers               Does a writer get the lock when only some of the readers
                        leave or expire?
  once                  Does a job run again after a failure, and never after a
                        success?
  tokens                Do fencing tokens rise if the nodes' counters disagree?
  lease-moved           Does anybody else get the lock while a lease moves to
                        another process?
  aimed-faults          Does each result match the keys in Redis, when requests
                        fail or are repeated?

Verdicts of a scenario:
  Each verdict is followed by its value of outcome in the JSON.
  passed           passed         The fault did no harm.
  needs a setting  needs-setting  The right setting would have prevented the
                                  harm. This is usual for restart-without-data
                                  and failover.
  needs fencing    needs-fencing  Only the fencing token stopped the harm. This
                                  is usual for holder-paused, clock-jump and
                                  key-deleted.
  violated         violated       The library broke a guarantee.
  not run          not-run        The scenario is not possible on these nodes,
                                  or the run was interrupted.
  inconclusive     not-run        The steps missed their planned moments, as
                                  happens on a busy machine. The JSON also has
                                  "derailed": true.

Random faults:
` + help.Wrap("  ", strings.Join(faults, " ")) + `

What a run has covered:
  A fault counts as covered only if an operation has used the affected node, key
  or client. The report lists the other faults as "Not covered". If one of them
  matters to you, name it with --faults, or use a longer --duration.

  A run is inconclusive if it has covered no fault at all, has never injected a
  fault that you named, or had too few leases during faults.

Repeating a run:
  The report has the command that repeats a run. The same seed gives the same
  plan of faults, but the timing of threads and networks differs each time.
  With --simulate, a seed nearly always gives the same history. If a violation
  does not come back, repeat the run a few times.

See also:
  distlock help connecting  addresses, passwords and TLS`
}
