package main

import "github.com/lilith/distlock/cmd/distlock/internal/supervise"

const runUsage = `Example: run a backup, unless another machine is running it.
  distlock run --node redis.example.com:6379 --key backup -- ./backup.sh

Example for cron (as one line): all machines start a job, and only one runs it.
  distlock run --node redis.example.com:6379 --key nightly-report \
      --once 12h --wait 1h --timeout 30m -- /usr/local/bin/report --full

Usage:
  distlock run --node URL --key KEY [options] -- PROGRAM [ARG ...]`

const runDescription = `Exit codes:
  If the program has run, distlock exits with the program's code, or with:
  79     lost: the lease was lost, so another holder may have run alongside
  124    timeout: --timeout expired, whatever the program's own code was
  126    the program needed the terminal while the run was in the background
  128+N  signal N ended the program

  If the program has not run:
  0      with --once: the job has already succeeded within the period
  64     usage: a flag is missing or wrong, or an outer run holds the key
  69     unavailable: too few servers answered, or they rejected the request.
         Also if the key has data that never expires, or if simultaneous runs
         split the votes of a quorum so that none of them got the lock.
  75     held: another process holds the lock; --held-code changes this code
  126    the program cannot be executed
  127    the program or its interpreter was not found
  128+N  signal N arrived before the program started

  In either case:
  70     internal error

Environment:
  The program inherits distlock's environment, except for the Redis passwords.
  If a script calls distlock again, give that call --password-file. The program
  also gets these variables:
  DISTLOCK_KEY            the key
  DISTLOCK_TOKEN          the token of this lease
  DISTLOCK_FENCING_TOKEN  a number larger than any earlier holder's, which lets
                          a database reject stale writes; 0 with --shared, and
                          not set with --no-fencing
  DISTLOCK_PERMIT         with --permits N, the permit from 0 to N-1; else 0
  DISTLOCK_LEASES         for a nested run; see distlock help nesting
  DISTLOCK_SKIP_FILE      for a nested run; set with --once or --keep

Several programs:
  Give them to a shell, as in -- sh -c 'a && b'. Do the same for a pipe or a
  redirection. If you write -- a && b, your own shell runs b without the lock,
  even if --once has skipped a.

Scheduled jobs:
  With --once, one machine runs the program, and the others wait for its result.
  If it succeeds, they exit with 0. If it fails or its machine dies, one of them
  runs it. Exit code 0 counts as a success even if a signal made the program
  exit, so an interrupted job must exit with another code.

  Set the period to the time between two runs, or to half of that if a run may
  start late. A late run, such as one after an outage, would otherwise make the
  next run skip the job. A run that comes just before the period ends waits for
  that end, unless its --wait is shorter. This margin is a tenth of the period,
  and at most 5s.

  Set --timeout, or a job that hangs blocks all later runs. Without --wait, a
  run waits for another run without a limit. If Redis is down, it exits with 69
  after two periods, or after 30s if that is longer. The delay of new locks by
  lock recovery or by a guard does not count towards that time. If another
  library holds the key, the run exits with 75 at once, because that library
  writes no completion record.

  A skipped run prints nothing, except on a terminal or with --verbose. A run
  does print a message, which cron mails to you, in these cases:
    - It has waited for 10s while Redis could not grant locks.
    - It has waited for another run for longer than the period, and at least
      10s. --quiet turns this message off.
    - The completion record has over 10% more time left than the run's own
      period, as after --once 12d instead of 12h. --quiet turns this off too.

Keeping the lock:
  With --keep, the key stays for one more --ttl after the program has succeeded.
  Nothing renews it, so --ttl must cover the whole time for which you need the
  lock. Any --restart-guard or --failover-guard must be at least as long as
  --ttl, and --wait must be shorter.

Outages:
  distlock renews the lease while the program runs. If Redis is down for too
  long, the program gets SIGTERM before the key expires, and SIGKILL after the
  grace period. Raise --ttl to survive a longer outage:
    options              grace period  outage that a run survives
    the defaults         10s           13s
    --ttl 2m             10s           72s
    --ttl 3m --grace 1m  60s           78s
    --grace 0            none          19s

  Keep --grace within a third of --ttl, or the program may still be stopping
  when the next holder starts. The two can also overlap if distlock is paused,
  or if the key is deleted or evicted. A run notices a missing key at its next
  renewal, so --renew-every shortens that overlap, but cannot prevent it.

Restarts and failovers:
  Lock recovery delays new locks for about 2s after Redis starts, and for 4s
  after a failover. A run that holds a lock re-creates its key during the delay,
  and its program keeps running. If the run cannot reach the new master in time,
  another holder may start. If some clients keep using the old master, distlock
  can only detect that behind Sentinel or in a Cluster. Nothing re-creates the
  lock of --keep or the completion record of --once.

  A run waits for the end of the delay even without --wait. It does need --wait
  to outlast the time until a dead master is replaced. A run mentions the delay,
  or a server that does not support lock recovery, only on a terminal or with
  --verbose. So cron does not send mail about either.

  Each of --no-recovery, --restart-guard and --failover-guard turns lock
  recovery off.

Probes:
  With --listen, distlock serves these paths. An outage of Redis fails neither
  probe, and a run that waits for the lock counts as alive.
  /readyz   passes once Redis has accepted a request for the lock
  /livez    fails if the program still runs a grace period after its lease was
            lost, or if --liveness-url does not answer with 200 to 399
  /metrics  distlock_lock_count is 1 while the program has the lock, else 0

  If SIGTERM arrives while /livez fails, distlock repeats the probe. Unless the
  probe passes within 3s, distlock ends the program within the grace period.

  The port has no authentication, so distlock keeps only the 64 newest
  connections, and refuses headers above 5 KB. It asks --liveness-url as a
  kubelet would: it follows redirects on the same host, and does not verify the
  certificate of an https URL.

Signals:
  To stop a job, send SIGTERM to distlock. It forwards the signal, waits for the
  program's processes, and releases the lock. A second SIGTERM forces the end:
  the processes get SIGKILL after the grace period.` + supervise.Limits + `

See also:
  distlock help connecting    addresses, passwords and TLS
  distlock help signals       all signals, Ctrl-C, and a killed distlock
  distlock help nesting       a distlock run inside another one
  distlock help guard-prefix  which runs share a --failover-guard`
