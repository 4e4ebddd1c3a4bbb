package main

const statusUsage = `Example:
  distlock status --node redis.example.com:6379 --key nightly-report

Usage:
  distlock status --node URL --key KEY [options]`

const statusDescription = `Exit codes:
  0   the state is known
  64  usage: a flag is missing or wrong
  69  unavailable: too few servers answered, or they rejected the request

States:
  held     a majority of the servers has the key of one holder or of readers,
           or the completion record of a job of run --once
  free     a majority of the servers does not have the key
  split    some servers have the key, but no holder has a majority
  unknown  too few servers answered

  For a semaphore, the state is that of permit 0, and a table shows the other
  permits. A server's own row says "completed" if it has a completion record.
  To let that job run again sooner, give its token to distlock release.

What "free" does not tell you:
  A free key cannot always be locked. Give status the --min-replicas and
  --failover-guard that your programs use, or it can miss a guard. status only
  reads, so it starts no guard, and does not notice a server that is full or
  read-only. distlock check notices both, because it takes a trial lock.

  After a restart or a failover, a free key does not prove that nobody is
  working. The server may have lost the key, and its holder may re-create it.

Lines of the report:
  held for       The age of the lease, from its fencing token and the server's
                 clock. Readers, completion records and leases without a fencing
                 token have no age. But if a run with --no-fencing follows a
                 normal run, status shows the earlier run's fencing token and
                 age for some minutes.
  last success   When a job of --once last succeeded. The line disappears after
                 1h45m, but the success still counts for its whole period.
  disagreement   The servers have the keys of different holders, or of a holder
                 without a majority. The column HOLDER shows whose key each
                 server has. Repeat the command, because a key from a failed
                 attempt or a missed release just expires. If the key is
                 renewed, there may be two holders: check that all of your
                 processes have the same list of nodes.
  no new locks   A master is within its failover guard, has too few replicas,
                 or has other data in a key that the lock needs.
  warning        A master has too many replicas for the failover guard.
  note           A hint, such as that a guard may still be in use. If a
                 completion record has more than a week left, status suspects a
                 mistake in --once, and says how to end the period.
  just started   A server without the key has run for less than 30s. If the
                 restart has lost the key, its holder may still be working.
  just promoted  The same, for a server that became the master within 30s.
  pause          Lock recovery is delaying new locks after that restart or
                 failover. A process that has seen the holder of the lost key
                 waits longer, for about one TTL, and logs why.

JSON:
  The object always has these fields:
    key, state, locked, completed, owner, token, fencing_token, remaining_ms,
    nodes
  It has these fields if they apply:
    readers, since_success_ms, held_ms, permits, disagreement, error
  Each element of permits has:
    permit, owner, token, remaining_ms
  Each element of nodes has:
    node, state (held, free, error or unreachable), remaining_ms, latency_ms

  A node has these fields if they apply:
    error             why the node has failed
    server            behind Sentinel or in a Cluster, the master's address,
                      which may be followed by a space and a remark
    token, owner      the holder whose key the node has
    shared            true if readers have the key
    completed         true for a completion record; state is still held
    disputed_permits  the permits about which the nodes disagree, with the same
                      fields as in permits
    failover_guard    an active failover guard, with reason and remaining_ms
    missing_replicas  too few replicas, with the numbers working and needed
    bad_key           a text that names a key of the lock that has other data
    warning, note     the text of that line, if it is about the node's guard
    just_started, just_promoted, pause
                      the text of that line

  Without --min-replicas and --failover-guard, the objects failover_guard and
  missing_replicas may have a field condition. It names a setting, and the
  problem only affects programs with that setting.

  A key or token that is not valid UTF-8, or that begins with a quotation mark,
  is written as a quoted Go string.

See also:
  distlock help connecting    addresses, passwords and TLS
  distlock help guard-prefix  which runs share a --failover-guard`
