package main

import "github.com/lilith/distlock/cmd/distlock/internal/supervise"

const runUsage = `Example: several machines start a nightly job, and one of them runs it.
  distlock run --node redis.example.com:6379 --key nightly-report \
      --once 12h --wait 1h --timeout 30m -- /usr/local/bin/report --full

Usage:
  distlock run --node URL --key KEY [options] -- COMMAND [ARG ...]`

const runDescription = `Several commands:
  Write -- sh -c 'a && b', and the same for a pipe or a redirection. After
  -- a && b, your shell runs b without the lock, even if --once has skipped a.

Scheduled jobs:
  With --once, one machine runs the command, and the others wait for its result.
  If it fails or its machine dies, one of them runs it. If it succeeds, they
  exit with 0. A command that exits with 0 counts as completed, even if a
  signal made it exit.
  A run that comes just before the period ends (in its last tenth, and its last
  5s) waits for that end, unless --wait is shorter. So the period may equal the
  schedule. But a run that starts later than that, as after a failed run or an
  outage, then makes the next one skip the job. Half of the time between two
  runs leaves room for such a delay.
  Set --timeout, or a job that hangs blocks all later runs. Without --wait, a
  run waits for as long as another one works. In an outage of Redis it exits
  with 69 after two periods, but not before 30s. If another library has locked
  the key, the run exits with 75 at once, because that owner records no success.
  A skipped run says so only on a terminal. For a log, give --verbose.

Outages:
  The lease is renewed while the command runs. If Redis is down for too long,
  13s with the defaults, the command gets SIGTERM. It then has --grace to stop
  before another owner can start. Raise --ttl to outlast a longer outage.
  If you set a --grace above a third of --ttl, the command may still be
  stopping when the next owner starts.
  If the lock is deleted or evicted, another owner may start at once, and this
  run learns of it only at its next renewal. --renew-every shortens that
  overlap, but does not prevent it.

Restarts and failovers:
  Redis grants no lock for about 2s after its start, and for 4s after a
  failover. A run waits for that. A run that holds a lock puts it back within
  that pause, and its command goes on. If it cannot reach the new master in
  time, another owner may start. An old master that keeps its clients stops
  granting only behind Sentinel or in a Cluster.
  Nothing puts back the lock of --keep or the success of --once.
  --no-recovery turns all of that off, and a guard replaces it.

Probes:
  With --listen, a run that waits is alive, and it is ready once Redis has
  accepted a request for the lock. An outage of Redis fails neither probe.
  /livez fails if the command outlives its lost lease by --grace, or if
  --liveness-url does not answer with a status from 200 to 399. If SIGTERM
  arrives then, distlock repeats the probe. Unless that passes within 3s, it
  ends the command within --grace. In /metrics, distlock_lock_count is 1 while
  the command has the lock, and otherwise 0. The port needs no login.

Signals:
  SIGINT, SIGTERM, SIGHUP and SIGQUIT go to all processes of the command, and
  the lock is held until they have ended. Most other signals go only to the
  command's main process. The lock is also held for the remaining processes if
  the command exits with 124 or 128+N, as timeout and shells do after a signal,
  but not for a daemon, and not after the 141 of a broken pipe.
  A second SIGINT, SIGTERM or SIGQUIT forces the end, and so do --timeout and a
  lost lease: the processes get SIGTERM, and SIGKILL after --grace. If one of
  those three signals is repeated within 250ms, the repeat is dropped.
  Ctrl-C also ends the script that called distlock, as it would with flock.
  The script goes on only if the command handles Ctrl-C and exits with 0, and
    - that exit comes more than 5s after Ctrl-C, or
    - the script is for bash, and the run has a pipe or a redirection.` + supervise.Limits + `

The command gets the environment of distlock, but without DISTLOCK_PASSWORD and
the passwords in distlock's URLs. If a script calls distlock again, give that
call --password-file. The command also gets:
  DISTLOCK_KEY            the key
  DISTLOCK_TOKEN          the token of this lease
  DISTLOCK_FENCING_TOKEN  a number above that of every earlier owner, with which
                          a database can refuse stale writes; 0 with --shared,
                          and not set with --no-fencing
  DISTLOCK_PERMIT         with --permits N, its permit from 0 to N-1; else 0
  DISTLOCK_LEASES         internal, for a distlock run inside this one
  DISTLOCK_SKIP_FILE      the same, with --once or --keep

Exit codes: the command's own, or
  64     usage: a flag is missing or wrong, or an outer run holds the key
  69     unavailable: too few servers answered, they rejected the request, the
         key has data that never expires, or runs that started together split
         the servers so that none got the lock
  70     internal error
  75     held: another owner has the key; --held-code changes it
  79     lost: the lease was lost while the command ran
  124    timeout: the command ran for longer than --timeout
  126    the command cannot be run, or needs a terminal that another job has
  127    the command was not found
  128+N  signal N ended the command, or arrived before its start`
