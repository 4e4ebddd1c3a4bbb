package main

const checkUsage = `Example: check a server for the locks of one program.
  distlock check --node redis.example.com:6379 --prefix myapp: --ttl 5m

Example for CI: fail on each risk, except for one that you have accepted.
  distlock check --node redis.example.com:6379 --prefix myapp: \
      --strict --accept no-persistence

Usage:
  distlock check --node URL [options]`

const checkDescription = `check takes a trial lock on each server, reads the server's settings, and prints
each problem with a remedy and an id in brackets. If all is well, it prints
"sound: nothing to change". It takes ten seconds at most, and is safe in
production. Give it the settings that your locks use: --prefix, --ttl,
--min-replicas, any guard, --no-fencing and --no-recovery.

Exit codes:
  0   nothing is unsafe; without --strict, there may still be a risk
  1   something is unsafe; with --strict, also a risk that is not accepted
  64  usage: a flag is missing or wrong
  69  unavailable: no master answered, or the trial lock failed

  The trial lock has failed if a quorum has the finding no-majority, or if any
  other deployment has server-unreachable, server-fails, no-confirmation or
  lock-vanishes. These findings are risky, so with --strict the code is 1. A
  delay of new locks by a guard or by lock recovery is not a failure.

Severities:
  unsafe  Two processes can hold one lock even without a restart or a failover,
          or a setting prevents locking.
  risky   One restart or failover could give a lock two holders, or a server
          grants no locks right now. For example, it is down, another process
          has stored a longer guard, or it is a node of a quorum that has
          restarted and does not count yet.
  advice  Locks work, but there is a lesser problem. For example, a restart
          would repeat a job of --once, or a setting could not be read.

  Lock recovery saves most locks that a restart or a failover loses, but not
  all. So a server that can lose locks is still risky, and its finding says
  which risk is left.

Accepting a risk:
  To live with a risk, give its id to --accept. The finding is then printed as
  "(accepted)" and without its remedy, and no longer affects the exit code. An
  id is accepted for all servers. The risk itself stays, so limit its harm, for
  example with fencing tokens.

  Only a risky finding can be accepted. The id of an unsafe finding or of advice
  causes a warning, and an unknown id is a usage error. An id never changes and
  keeps its severity, but the texts of a finding may change.

Before a change:
  A new --failover-guard delays the first locks. The trial lock starts that
  delay, so run check before you deploy the guard.

  On a quorum of three or more nodes, check --strict exits with 0 only if any
  one node may be stopped now. In a rolling restart, run it before each node.

The table of features:
  With --features, check also tries each feature of the library on keys of its
  own, and prints a Markdown table of what works. The table does not affect the
  exit code. You can share the standard output, because it names no address,
  user or key, except with --json. It has only the ids of the findings, and
  their texts go to standard error.

  The trials are safe in production. They take half a second plus about 130
  round trips, on about six connections to each server. A feature that hangs
  adds five seconds or more. The trials delete their keys on each server that
  answers, even after Ctrl-C. They start no guard that a plain check would not.

  The trials have these limits:
    - They cause no restart or failover. The row "recovery" only says whether
      the servers offer what lock recovery needs.
    - They do not try "list" on a server with more than a million keys, because
      that would scan them all.
    - In a Cluster, each trial reaches only some of the masters. The findings
      cover all of them.

What check cannot see:
  check connects to each master and each replica with your credentials. It
  cannot see:
    - whether servers share a machine or a disk
    - replicas that are disconnected during the check, and replicas of replicas
    - the settings of a replica whose address does not answer, as is usual on a
      managed service
    - whether a setting is also in the configuration file
    - whether the first append-only file is complete
    - dead Sentinels, as long as one Sentinel answers; use SENTINEL CKQUORUM
    - that a server still delays new locks after its start, for lock recovery
      or for --restart-guard, unless it is a node of a quorum
    - the other masters of a Cluster, if the prefix has a hash tag
    - appendfsync and the master's replica-priority, unless the Redis user has
      the permission +config|get

  An appendfsync that cannot be read is only advice, which never fails a CI job.
  So give that job a Redis user with your program's ACL rule and +config|get.
  That permission also reveals the server's passwords, so protect the user like
  an administrator.

JSON:
  The output is an array of findings, the worst one first. It is empty if all is
  well. Each finding has these fields:
    id, severity, node, problem, remedy, accepted
  Behind Sentinel or in a Cluster, a finding also has the field server. That is
  the master's address, which may be followed by a space and a remark.

  With --features, the output is an object with three arrays:
    servers   the product and version of each node
    features  objects with name, detail and result. The result is works,
              limited, fails or not-tried, which usually means that a flag is
              missing.
    findings  the findings as above, which include addresses

  If no master answers, check prints no JSON, only a message on standard error.

See also:
  distlock help connecting    addresses, passwords and TLS
  distlock help guard-prefix  which runs share a --failover-guard`
