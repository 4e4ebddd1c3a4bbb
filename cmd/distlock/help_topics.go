package main

import "github.com/urfave/cli/v3"

// helpTopics returns the pages of "distlock help TOPIC". The flag parser has help only for commands, so
// each topic is a hidden command. rootDescription lists them.
func helpTopics() []*cli.Command {
	topic := func(name, title, text string) *cli.Command {
		return &cli.Command{
			Name: name, Usage: title, Description: text, Hidden: true, HideHelpCommand: true, OnUsageError: onUsageError,
			UsageText: "This is a help topic. distlock --help lists the commands and the other topics.",
		}
	}
	return []*cli.Command{
		topic("connecting", "addresses, passwords, TLS and the format of values", connectingTopic),
		topic("signals", "what distlock run does on signals and Ctrl-C", signalsTopic),
		topic("nesting", "a distlock run inside another one", nestingTopic),
		topic("guard-prefix", "which runs share a failover guard", guardPrefixTopic),
	}
}

const connectingTopic = `Naming the servers:
  Use one of these flags, or its variable. A flag overrides the variables.
  --node      DISTLOCK_NODES     one Redis, or the nodes of a quorum
  --sentinel  DISTLOCK_SENTINEL  a master behind Sentinel
  --cluster   DISTLOCK_CLUSTER   a Redis Cluster

  For example:
    --node redis.example.com:6379
    --node a:6379,b:6379,c:6379
    --sentinel 'redis://a:26379?master_name=main&addr=b:26379&addr=c:26379'
    --cluster 'redis://a:6379?addr=b:6379&addr=c:6379'

Addresses:
  redis://[user:password@]host[:port][/db]   TCP; valkey:// is the same
  rediss://[user:password@]host[:port][/db]  TLS; valkeys:// is the same
  unix://[user:password@]/path               a Unix socket; only for --node
  host:port                                  TCP, or TLS as described below

  A plain host:port uses TLS if another address in the list does, or if you give
  --cacert or --cert.

  The options of go-redis may follow a question mark. They are listed at
  https://pkg.go.dev/github.com/redis/go-redis/v9#ParseURL. The default of
  read_timeout is 5s, and 2s with --sentinel. To fail sooner, set
  --node-timeout.

  distlock refuses an address that an unset variable has left incomplete, such
  as redis://:6379 or a:6379,,c:6379. It cannot notice a missing database,
  because redis://a:6379/ means database 0.

Passwords:
  Every user of a machine can read the arguments of a process. So give the
  password with --password-file or in DISTLOCK_PASSWORD. A user name goes into
  the address, as in redis://app@host:6379. Line ends and blank lines at the end
  of the file are not part of the password.

  If an address has a password, put the whole address into its variable instead
  of a flag. Percent-encode the password, and keep the colon before it, as in
  redis://:password@host.

  Messages show *** in place of the credentials in an address. The errors, logs
  and findings of the Go library do the same, but go-redis's own log does not.
  Keys and holders' names are stored and shown as they are, so put no secret
  into them.

Passwords with Sentinel:
  The user:password@ before the host is for the Sentinels. The options
  &username=...&password=... are for the master. If the address lacks either
  password, distlock uses the one from --password-file or DISTLOCK_PASSWORD.

  If your Sentinels are older than Redis 6 and have no password, write
  redis://:@a:26379?master_name=main. The empty password keeps distlock from
  sending them the master's password.

Passwords and the program of distlock run:
  The program does not inherit DISTLOCK_PASSWORD, and it gets the three address
  variables without their passwords. This keeps the passwords out of crash
  reports and logs. A program that looks for them can still find them, because
  it runs as the same user.

  If a script calls distlock again, give that call --password-file, or set the
  variable again in the script. If the program is distlock itself, as in
  distlock run ... -- distlock run ..., it does inherit the variables with their
  passwords. It does not inherit --password-file.

TLS:
  The files of --cacert, --cert and --cert-key must be in PEM format, and not
  encrypted. By default, Redis asks for a client certificate, which you give
  with --cert. distlock refuses a file with a damaged certificate, such as one
  that is indented or cut short, even if its other certificates are intact.

  A server's certificate must be valid for the host name or IP address that
  distlock dials. In a Cluster and behind Sentinel, a certificate for the first
  host of the URL is accepted too.

  A failed handshake counts as a server that does not answer, so a run with
  --wait or --once keeps waiting. Try new certificates with distlock check
  first.

Renewing certificates and passwords:
  distlock run reads the files of --cacert, --cert, --cert-key and
  --password-file again for each new connection. So you can replace them while a
  job runs or waits. Open connections stay as they are.
    - If a file is missing or damaged, or the key does not match the certificate
      yet, the run keeps using the last good content.
    - A valid certificate is used at once, even if the server does not accept it
      yet. A half-written bundle of certificates can look valid, so write to a
      temporary file and then rename it.
    - If the server refuses a new password, the run tries the last password that
      worked, and then the password with which the run started.
    - A pipe, DISTLOCK_PASSWORD and the system's CA certificates are read only
      once.

Moving to another certificate authority (CA):
  1. Add the new CA's certificate to the file of --cacert on each machine, and
     to tls-ca-cert-file on each server.
  2. Give the servers and the clients their new certificates.
  3. Remove the old CA from both files.

  In any other order, new connections fail with "certificate signed by unknown
  authority" until you correct the files. For a running job, that counts as an
  outage of Redis: see Outages in distlock run --help.

Values of flags:
  A duration needs a unit, as in 500ms, 30s, 1h30m or 7d. If a value is itself
  the name of a flag, join the two with =, as in --key=--quiet.

  Line ends, spaces and quotation marks around a value are removed. They are
  kept in passwords, keys, prefixes, --owner and --token.

Limits:
  A password file may have up to 64 KiB. A quorum may have up to 512 nodes, and
  an address up to 512 Sentinels. With more than 64 nodes, each pool has 4
  connections.

  Among the options of a URL, distlock lowers the size of a pool to 256,
  min_idle_conns to 2, and the size of a buffer to 32 KiB. It rejects a value
  above 16,777,216.`

const signalsTopic = `To stop a job, send SIGTERM to distlock. It forwards the signal, waits for the
program, and releases the lock. With --once, a program that handles the signal
and exits with 0 counts as a success.

While the program runs:
  SIGTERM, SIGINT, SIGHUP and SIGQUIT go to all of the program's processes, and
  the lock is held until they have exited. If SIGTERM, SIGINT or SIGQUIT is
  repeated within 250ms, distlock drops the duplicate. Under nohup, the program
  ignores SIGHUP, as distlock does.

  Other signals, such as SIGUSR1, SIGWINCH or SIGRTMIN+3, go only to the
  program's main process. These are not forwarded at all:
    - SIGSTOP, SIGTSTP, SIGTTIN and SIGTTOU, which suspend a process
    - SIGCHLD, SIGPIPE, SIGURG and SIGPROF
    - signals 32 to 34, which may end distlock as SIGKILL does

Forcing the end:
  In these cases, all of the program's processes get SIGTERM, and then SIGKILL
  after the grace period of --grace:
    - distlock gets a second SIGTERM, SIGINT or SIGQUIT.
    - distlock gets SIGTERM while the program fails its liveness probe.
    - The time of --timeout is over.
    - The lease is lost.
    - The program has been suspended for a whole TTL.

Before the program has started:
  Any signal that distlock would forward makes it stop waiting and exit, even
  SIGUSR1. The exceptions are SIGCONT, SIGWINCH on a terminal, and SIGINFO and
  SIGIO on macOS and the BSDs.

When the program exits and leaves processes behind:
  Normally distlock releases the lock at once. It keeps the lock until the other
  processes have exited too in these cases:
    - distlock has told the program to stop.
    - The program has died of a signal, for example from the OOM killer. Its
      descendants then get SIGTERM, unless that signal was SIGINT, SIGQUIT or
      SIGHUP, which a terminal sends to the whole process group.
    - The program has exited with 124 or with 129 to 192, as timeout and shells
      do after a signal. The 141 of a broken pipe does not count.

  In the last case, distlock does not wait for a daemon. A daemon is a process
  that has started its own session, as with setsid, and whose parent has ended.

  If a process keeps the lock held, distlock names it within ten seconds. End
  that process, or send distlock SIGTERM twice. --timeout limits this wait too.

If distlock is killed:
  After SIGKILL, nobody renews or releases the lock, so the key expires within
  --ttl. On Linux, a second process named lock-watchdog sends the program's
  processes SIGTERM at once, and SIGKILL after the grace period. If the watchdog
  is killed too, the program's process group gets SIGKILL at once. On other
  systems, the program keeps running.

  Even on Linux, some processes can survive and work alongside the next holder.
  Examples are a process under sudo, and a daemon if the watchdog is killed too.
  To end those as well, run distlock as a systemd service or as the first
  process of a container. To reject their late writes, have your database check
  DISTLOCK_FENCING_TOKEN.

On a terminal:
  The program can prompt for input, unless the run is in the background. Ctrl-Z
  is ignored.

  Ctrl-C normally ends both the program and the script that called distlock, as
  it would with flock. distlock first waits for the program and releases the
  lock. Then it dies of SIGINT, which a shell reports as status 130. If the
  program does not stop, press Ctrl-C twice within 5s to force the end.

  The calling script continues if the program handles Ctrl-C and exits with 0,
  and one of these is true:
    - The program exits more than 5s after Ctrl-C.
    - It is a bash script, and the run has a pipe or a redirection.

Systems:
  system             tested  the processes that distlock run can stop
  Linux, with /proc  yes     all descendants of the program
  macOS, other Unix  no      the program's process group
  Windows            no      only the program itself, without a grace period

  Do not use distlock run on Windows. For a machine without Go, build a static
  binary with CGO_ENABLED=0.`

const nestingTopic = `Two runs with the same key:
  A distlock run inside another run of the same key never waits, because that
  could deadlock. The inner run gets the lock if both runs have --shared, or if
  a permit is free. Otherwise it exits with 64.

  The inner run detects the outer run through DISTLOCK_LEASES, so pass that
  variable on through sudo or ssh. If a background process should wait for the
  lock instead, unset DISTLOCK_LEASES and DISTLOCK_TOKEN for it. It is still one
  of the outer run's processes, and ends with them if that run is stopped or
  killed.

An inner run that skips its work:
  With --held-code 0, a run exits with 0 if its key is held. If an inner run
  skips its work in this way, an outer run with --once or --keep does not count
  the job as a success, whatever the two keys are. The outer run still exits
  with 0, but it releases its key, so that a waiting or later run tries again.
  If the inner run finds a completion record of --once, its work counts as done.

  The inner run reports the skip by creating the temporary file that
  DISTLOCK_SKIP_FILE names. If it cannot create the file, it exits with 75. The
  report does not pass through sudo, env -i, ssh or a container, unless you pass
  on both the variable and the file's directory. If the job can do without a
  step, unset the variable for that step.

An outer run that sends SIGKILL:
  If the outer run has to send SIGKILL, as after --timeout and the grace period,
  it kills the inner runs too. Their keys then stay until their --ttl is over.
  To avoid that, give each inner run a shorter --timeout of its own.`

const guardPrefixTopic = `Redis stores the state of a failover guard in one marker key for each prefix.
All runs and Go programs with the same prefix share that guard. After a
failover, they all wait for the longest guard time among them.

The default prefix:
  A Go program's prefix is its KeyPrefix. distlock run and distlock status get
  only the full key, so they assume that the prefix ends at the first colon. For
  the key myapp:report, the prefix is myapp:. In a Cluster, the prefix also
  includes the hash tag.

  All keys without a colon share one guard. With --min-replicas 1, its marker
  key is distlock:guard:1. The Redis user's ACL rule must allow that key.

If a Go program locks the same key:
  Pass the program's KeyPrefix as --guard-prefix. With a different prefix, the
  run has its own marker key and its own delay of new locks. Your ACL rule may
  not allow that second marker key.

If the key has a date:
  Keep the text before the first colon constant, as in report:2026-12-31. A key
  such as report-2026-12-31T02:00 has a new prefix each day. Each run then waits
  for a new guard, and leaves a marker key that never expires. For such keys,
  pass --guard-prefix report-.

If one job needs a longer guard:
  Give the job a prefix of its own. With --guard-prefix shop:long:, the guard of
  the key shop:long:export does not delay the other locks under shop:. This is
  safe only if no process with a shorter guard locks the same key.`
