// Package supervise runs a command for as long as a lease is held. It forwards signals to the
// command, lends it the terminal, and ends all of its processes if the lease is lost.
//
// A watch decides what to do about each event. A process does it by the means of the system.
//
// # Signals that are not forwarded
//
// SIGCHLD, SIGPIPE, SIGURG and SIGPROF have no effect on distlock. SIGSTOP, SIGTSTP, SIGTTIN and
// SIGTTOU are for job control, and distlock ignores SIGTSTP and SIGTTOU while the command runs. Go
// cannot catch the signals 32 to 34, of which 34 is glibc's SIGRTMIN, so they may end distlock as
// SIGKILL does.
//
// If distlock starts with SIGHUP or SIGINT ignored, as under nohup, the command inherits that. For
// SIGQUIT, SIGTERM, SIGUSR1 and SIGPIPE, the command starts with the default action even if the
// caller ignores them. It always starts with SIGTSTP ignored, so that Ctrl-Z cannot suspend it
// while it holds the lock.
//
// # If distlock is killed
//
// Each run on Linux has a helper process named lock-watchdog. Because of that name, "killall
// distlock" spares it. But it runs the same file as distlock, so "kill -9 $(pidof
// /usr/local/bin/distlock)" and "start-stop-daemon --exec" kill it too. A run has no watchdog if
// /proc is not mounted, or if the watchdog cannot be started. In the second case, distlock prints a
// warning.
//
//   - If distlock is killed, the watchdog sends the command's processes SIGTERM at once, and
//     SIGKILL after the whole --grace. By default that ends before the key expires, but a longer
//     grace period may not.
//   - If the watchdog is killed, distlock prints a warning and starts another one, up to ten times.
//   - If both are killed, or distlock while it has no watchdog, the kernel sends the command's
//     process group SIGKILL at once: see tripwire.
//
// The watchdog finds the command's processes by their group, their parents, DISTLOCK_TOKEN in their
// environment, and a mark. The mark is a hash of the token, which they inherit as their soft limit
// of file locks (ulimit -x): see markChildren.
//
// Some processes can still survive, and work on beside the next holder:
//
//   - If the watchdog is gone too, a descendant survives if it has left the command's process
//     group. Daemons do that, and so do programs that a script starts with setsid or timeout. A
//     group that the command's main process starts, as in "-- timeout 1h report", is still killed.
//   - The watchdog misses a process that has left the group, has lost its parent, and has neither
//     the token nor the mark. A login through PAM can reset the mark, and a finite hard limit or a
//     32-bit kernel prevents it. A daemon that a finished inner run has left has that run's mark.
//   - Outside the group, the watchdog also misses a process that /proc hides, and a chain of
//     processes of which each starts the next and ends at once.
//   - A command without a watchdog survives if distlock is killed in the very moment in which it
//     starts the command.
//   - Unless distlock runs as root, a process of another user survives, such as one under sudo.
//
// # Ctrl-C
//
// What Ctrl-C does to the script that has called distlock depends on which process is in the
// foreground of the terminal. keyboard_unix.go has the mechanism.
//
// The command is in the foreground if both standard input and standard output are the terminal, or
// as soon as it reads from the terminal. After Ctrl-C, the script then ends if the command dies of
// SIGINT, exits with a code other than 0, or exits with 0 within 5 seconds. If the command exits
// with 0 later, like a database console that has only cancelled a query, the script continues and
// sees the status 0. A second Ctrl-C within 5 seconds forces the end: the command gets SIGTERM, and
// SIGKILL after --grace, and the script ends.
//
// Ctrl-\ follows the same rules, but the script gets SIGQUIT, and distlock exits with the command's
// code. dash dies of SIGQUIT, and bash ignores it. A SIGINT that the command sends to its own
// process group counts as Ctrl-C. On macOS, a Ctrl-C that the command handles never ends the
// script.
//
// With a pipe or a redirection, distlock and the script stay in the foreground. Both get Ctrl-C at
// once, and distlock forwards it. A bash script waits for distlock, and continues only if the
// command exits with 0. A dash script ends at once, perhaps before the lock is released. A second
// Ctrl-C forces the end, however long after the first it comes.
//
// In the following cases, the calling script or shell continues:
//
//   - There was no Ctrl-C, but the command exits with 130 or sends itself SIGINT. distlock exits
//     with 130.
//   - distlock gets "kill -INT", and the command exits with 0. So does distlock.
//   - distlock gets "kill -INT", and the command exits with another code. distlock exits with 130
//     if it is in the foreground with a script, and otherwise with the command's code.
//   - distlock gets SIGINT without a terminal, as under cron or systemd. It exits with the
//     command's code.
//   - distlock leads its process group, as at an interactive prompt, and after Ctrl-C the command
//     exits with a code other than 130. distlock exits with that code, so a loop that was typed at
//     the prompt continues.
//
// As PID 1, distlock also exits with the command's code after Ctrl-C.
package supervise
