package supervise

import (
	"errors"
	"hash/fnv"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lilith/distlock/cmd/distlock/internal/output"
)

// watchdogEnv is set for the watchdog, to the grace period.
const watchdogEnv = "DISTLOCK_WATCHDOG"

// A watchdog is a helper process in the command's process group. It reports signals that a
// terminal sends to the group but not to distlock, and ends the command if distlock is killed. It
// keeps the tripwires open meanwhile, so that the command gets its grace period. A nil watchdog
// does nothing.
type watchdog struct {
	cmd    *exec.Cmd
	orders *os.File   // if it is closed without orderStop, distlock has been killed
	ready  chan error // receives the result of its start
	done   chan struct{}

	mu     sync.Mutex
	echoes map[syscall.Signal]int // signals that distlock sent to the group and that will be reported
}

// The orders to the watchdog.
const (
	orderStop    = 1
	orderReports = 2 // report the signals that arrive within signalDelay, and then endOfReports
)

// startWatchdog starts a watchdog in a process group, or in a new one if group is 0. It returns nil
// and no error without a /proc of this PID namespace.
func (p *process) startWatchdog(group int) (*watchdog, error) {
	if !hasProc() {
		return nil, nil
	}
	markChildren(p.token)
	stdin, orders, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer stdin.Close()
	reports, stdout, err := os.Pipe()
	if err != nil {
		_ = orders.Close()
		return nil, err
	}
	defer stdout.Close()
	w := &watchdog{
		cmd: exec.Command("/proc/self/exe"), orders: orders,
		ready: make(chan error, 1), done: make(chan struct{}), echoes: make(map[syscall.Signal]int),
	}
	w.cmd.Args = []string{"lock-watchdog"}
	w.cmd.Env = append(slices.Clip(p.cmd.Env), watchdogEnv+"="+p.grace.String())
	w.cmd.Stdin, w.cmd.Stdout, w.cmd.Stderr = stdin, stdout, os.Stderr
	w.cmd.ExtraFiles = slices.Concat(p.groupWire, p.commandWire)
	// A watchdog that was stopped along with the group must wake up when distlock is killed.
	w.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pgid: group, Pdeathsig: syscall.SIGCONT}
	if err := w.cmd.Start(); err != nil {
		_, _ = orders.Close(), reports.Close()
		return nil, err
	}
	go w.read(reports, p.direct) // ends with the watchdog
	return w, nil
}

// awaitReady waits until signals to the group can no longer end the watchdog.
func (w *watchdog) awaitReady() error {
	if w != nil && <-w.ready != nil {
		return errors.New("it has ended at once")
	}
	return nil
}

// ended returns a channel that is closed when the watchdog has ended.
func (w *watchdog) ended() <-chan struct{} {
	if w == nil {
		return nil
	}
	return w.done
}

func (w *watchdog) read(reports *os.File, report chan<- os.Signal) {
	defer close(w.done)
	defer reports.Close()
	b := make([]byte, 1)
	_, err := reports.Read(b)
	w.ready <- err
	for {
		if _, err := reports.Read(b); err != nil {
			report <- endOfReports // if distlock waits for it
			return
		}
		sig := syscall.Signal(b[0])
		w.mu.Lock()
		echo := w.echoes[sig] > 0
		switch {
		case sig == endOfReports:
			clear(w.echoes) // signals that came together were reported as one
		case echo:
			w.echoes[sig]--
		}
		w.mu.Unlock()
		if !echo {
			report <- sig
		}
	}
}

// expect is called before distlock sends a signal to the group.
func (w *watchdog) expect(sig syscall.Signal) {
	if w != nil && fromTerminal(sig) {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.echoes[sig]++
	}
}

func (w *watchdog) pid() int {
	if w == nil {
		return 0
	}
	return w.cmd.Process.Pid
}

// stop ends the watchdog and leaves the processes of the group alone. It waits for the watchdog,
// which could otherwise stay a zombie in a container.
func (w *watchdog) stop() {
	if w != nil {
		w.order(orderStop)
		_ = w.orders.Close()
		_ = w.cmd.Wait() // fails if process.wait was quicker
	}
}

// order returns false if there is no watchdog any more.
func (w *watchdog) order(order byte) bool {
	if w == nil {
		return false
	}
	_ = w.cmd.Process.Signal(syscall.SIGCONT) // a signal to the group may have stopped it
	_, err := w.orders.Write([]byte{order})
	return err == nil
}

// RunWatchdog is the main function of the watchdog's process. In others it returns at once.
func RunWatchdog() {
	grace, err := time.ParseDuration(os.Getenv(watchdogEnv))
	if err != nil {
		return
	}
	caught := make(chan os.Signal, 16)
	var notify []os.Signal
	for _, sig := range forwardedSignals() {
		if fromTerminal(sig) && !signal.Ignored(sig) { // as under nohup
			notify = append(notify, sig)
		}
	}
	signal.Ignore() // ignore all others, so that only distlock ends the watchdog
	for _, sig := range notify {
		signal.Notify(caught, sig)
	}
	// The name keeps "killall distlock" and pkill from ending the watchdog.
	_ = os.WriteFile("/proc/self/comm", []byte("lock-watchdog"), 0)
	_, _ = os.Stdout.Write([]byte{0}) // ready
	go func() {
		for sig := range caught {
			_, _ = os.Stdout.Write([]byte{byte(signalNumber(sig))})
		}
	}()
	order := make([]byte, 1)
	n, _ := os.Stdin.Read(order)
	for ; n == 1 && order[0] == orderReports; n, _ = os.Stdin.Read(order) {
		time.Sleep(signalDelay)
		caught <- endOfReports
	}
	if n == 0 {
		endOrphans(grace)
	}
	os.Exit(0)
}

// markOf returns the number that marks the processes of a lease. It is too large for a limit that a person would set.
func markOf(token string) uint64 {
	hash := fnv.New64a()
	_, _ = hash.Write([]byte(token))
	return hash.Sum64()>>3 | 1<<61
}

// markChildren makes all later descendants of distlock inherit the lease's mark, as their soft limit of file locks. Linux has
// ignored that limit since 2.4.25. Unlike a variable or an open file, it survives "env -i" and the start of a daemon.
//
// It fails if the hard limit is lower. The watchdog then has only the token in the environment to go by.
func markChildren(token string) {
	var limit unix.Rlimit
	if unix.Getrlimit(unix.RLIMIT_LOCKS, &limit) == nil {
		limit.Cur = markOf(token)
		_ = unix.Setrlimit(unix.RLIMIT_LOCKS, &limit)
	}
}

// procFileHas reports whether a file about the task in /proc contains text. A zero byte precedes the file's first entry.
func procFileHas(t task, name, text string) bool {
	content, _ := os.ReadFile("/proc/" + strconv.Itoa(t.pid) + "/" + name)
	return strings.Contains("\x00"+string(content), text)
}

// endOrphans ends the command's processes after distlock was killed. They no longer have a common
// ancestor, so it finds them by the watchdog's group, by their mark, and by the token in their environment.
func endOrphans(grace time.Duration) {
	own, group := os.Getpid(), syscall.Getpgrp()
	token := os.Getenv("DISTLOCK_TOKEN")
	mark, variable := " "+strconv.FormatUint(markOf(token), 10)+" ", "\x00DISTLOCK_TOKEN="+token+"\x00"
	var known map[int]bool // the result of the last search, because a process may lose its parent
	orphans := func(skip func(task) bool) []task {
		found := descendants(tasks(), func(t task) bool {
			// Unlike prlimit(2), the file also shows the limits of a daemon that has changed its user or group.
			return known[t.pid] || t.group == group || procFileHas(t, "limits", mark) || procFileHas(t, "environ", variable)
		}, skip)
		found = slices.DeleteFunc(found, func(t task) bool { return t.pid == own || t.ended })
		known = make(map[int]bool, len(found))
		for _, t := range found {
			known[t.pid] = true
		}
		return found
	}
	signalAll := func(sig syscall.Signal, skip func(task) bool) {
		for _, t := range orphans(skip) {
			_ = syscall.Kill(t.pid, sig)
		}
	}
	signalAll(syscall.SIGTERM, isDistlock)
	signalAll(syscall.SIGCONT, none)
	say, flush := output.InBackground(os.Stderr)
	defer flush()
	say("distlock was killed: ending the program")
	const interval = 50 * time.Millisecond
	for end := time.Now().Add(grace); len(orphans(none)) > 0; time.Sleep(interval) {
		if time.Now().After(end) {
			signalAll(syscall.SIGKILL, none)
		}
	}
}
