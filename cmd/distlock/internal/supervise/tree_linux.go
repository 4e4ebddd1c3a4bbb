package supervise

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lilith/distlock/cmd/distlock/internal/output"
)

// checkInterval is how often distlock looks for remaining processes of the command. It also does so
// whenever a process has ended.
const checkInterval = time.Second

// Limits is the part of the help that says what this system cannot do.
const Limits = ""

// adoptOrphans makes distlock the parent of orphaned descendants, so that it finds all processes
// that the command started.
func adoptOrphans() { _ = unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) }

// A task is a process of this machine.
type task struct {
	pid, parent, group int
	name               string
	ended              bool // a zombie
	stopped            bool
	foreground         bool // its group has the terminal
}

// hasProc reports whether /proc is mounted and shows this PID namespace.
func hasProc() bool {
	self, err := os.Readlink("/proc/self")
	return err == nil && self == strconv.Itoa(os.Getpid())
}

// tasks returns all processes that /proc shows, or none without a usable /proc.
func tasks() []task {
	if !hasProc() {
		return nil
	}
	dir, err := os.Open("/proc")
	if err != nil {
		return nil
	}
	defer dir.Close()
	names, _ := dir.Readdirnames(-1)
	var all []task
	for _, name := range names {
		if name[0] < '0' || name[0] > '9' {
			continue // no process
		}
		stat, err := os.ReadFile("/proc/" + name + "/stat")
		if err != nil {
			continue // it has ended
		}
		if t, ok := parseStat(string(stat)); ok {
			all = append(all, t)
		}
	}
	return all
}

// parseStat reads a line of proc_pid_stat(5). A process whose first thread has ended is a
// zombie too, but still runs if it has other threads.
func parseStat(stat string) (t task, ok bool) {
	end := strings.LastIndexByte(stat, ')') // the name before it may contain anything
	fields := strings.Fields(stat[end+1:])
	if end < 0 || len(fields) < 18 {
		return t, false
	}
	pid, name, _ := strings.Cut(stat[:end], " (")
	numbers := make([]int, 0, 5)
	for _, f := range []string{pid, fields[1], fields[2], fields[5], fields[17]} {
		n, err := strconv.Atoi(f)
		if err != nil {
			return t, false
		}
		numbers = append(numbers, n)
	}
	state, threads := fields[0], numbers[4]
	return task{
		pid: numbers[0], parent: numbers[1], group: numbers[2], foreground: numbers[2] == numbers[3],
		name: name, ended: state == "Z" && threads <= 1, stopped: state == "T",
	}, true
}

// descendants returns the tasks for which root is true, and their descendants. It leaves out the
// descendants of a task for which skip is true.
func descendants(all []task, root, skip func(task) bool) []task {
	children := make(map[int][]task)
	var found []task
	seen := make(map[int]bool)
	for _, t := range all {
		children[t.parent] = append(children[t.parent], t)
		if root(t) {
			found = append(found, t)
			seen[t.pid] = true
		}
	}
	for i := 0; i < len(found); i++ { // found grows
		if skip(found[i]) {
			continue
		}
		for _, c := range children[found[i].pid] {
			if !seen[c.pid] {
				found = append(found, c)
				seen[c.pid] = true
			}
		}
	}
	return found
}

// tree returns the processes that the command started, without the watchdog.
func (p *process) tree(skip func(task) bool) []task {
	if children, isKnown := p.children(); isKnown && len(children) == 0 {
		return nil // as after most commands; tasks reads a file for each process of the machine
	}
	own := os.Getpid()
	return descendants(tasks(), func(t task) bool { return t.parent == own && p.isOfCommand(t.pid) }, skip)
}

// isOfCommand reports whether a child of distlock counts as a process of the command. The command's own session is that of
// distlock, or the one that it has started itself, as in "-- setsid job".
func (p *process) isOfCommand(child int) bool {
	switch {
	case child == p.watchdog.pid():
		return false
	case !p.ignoresDaemons:
		return true
	}
	own, _ := unix.Getsid(0)
	session, err := unix.Getsid(child) // A child that has just ended counts, because it may have left a successor.
	return err != nil || session == own || session == p.cmd.Process.Pid
}

// withChildren adds the children that a search has missed, because they are newer than it or because
// the mount option hidepid hides them. Only their IDs and groups are known.
func withChildren(found []task, children map[int]bool) []task {
	missed := maps.Clone(children)
	for _, t := range found {
		delete(missed, t.pid)
	}
	for pid := range missed {
		if group, err := syscall.Getpgid(pid); err == nil {
			found = append(found, task{pid: pid, group: group, name: "unknown"})
		}
	}
	return found
}

// awaited returns the processes that keep distlock from ending.
func (p *process) awaited() []task {
	children, _ := p.children()
	return withChildren(p.tree(none), children)
}

// children returns the IDs of distlock's children that are of the command, with zombies. They are
// not known if the kernel does not list children.
func (p *process) children() (ids map[int]bool, isKnown bool) {
	threads, err := os.ReadDir("/proc/self/task")
	if err != nil || !hasProc() {
		return nil, false
	}
	ids = make(map[int]bool)
	for _, thread := range threads {
		list, err := os.ReadFile("/proc/self/task/" + thread.Name() + "/children")
		if err != nil {
			return nil, false
		}
		for field := range strings.FieldsSeq(string(list)) {
			if pid, err := strconv.Atoi(field); err == nil && p.isOfCommand(pid) {
				ids[pid] = true
			}
		}
	}
	return ids, true
}

// none is a predicate that is never true.
func none(task) bool { return false }

// isDistlock reports whether a task is another "distlock run". It forwards signals itself, so its
// command would get them twice.
func isDistlock(t task) bool {
	own, err := os.Stat("/proc/self/exe")
	if err != nil {
		return false
	}
	other, err := os.Stat("/proc/" + strconv.Itoa(t.pid) + "/exe")
	return err == nil && os.SameFile(own, other)
}

// find returns the processes of the command that are to get the signal: the members of its group, and the others.
// It looks twice, because one look can miss a process whose parent ends meanwhile.
func (p *process) find(sig syscall.Signal) (members, others []int) {
	skip := isDistlock
	if sig == syscall.SIGKILL {
		skip = none
	}
	children, _ := p.children() // before the search, during which the command may start its clean-up
	found := append(p.tree(skip), p.tree(skip)...)
	if sig == syscall.SIGKILL {
		children, _ = p.children() // at the last moment, to catch up with a chain of short processes
	}
	for _, t := range withChildren(found, children) {
		switch {
		case slices.Contains(others, t.pid) || slices.Contains(members, t.pid):
		case t.group == p.group:
			members = append(members, t.pid)
		default:
			others = append(others, t.pid)
		}
	}
	return members, others
}

// forbidden returns the ID of a process of the command that distlock may not signal, or 0.
func (p *process) forbidden() int {
	for _, t := range p.awaited() {
		if errors.Is(syscall.Kill(t.pid, 0), syscall.EPERM) {
			return t.pid
		}
	}
	return 0
}

// hasProcesses reports whether a process that the command started remains. A zombie counts until
// distlock has waited for it, because the first process of a container may not do so.
//
// The kernel hands the children of a process to distlock in the step in which that process ends. So
// distlock has a child for as long as it has any descendant. A search of all tasks is only the second
// choice, because it misses processes that start a successor and end before the search reaches them.
func (p *process) hasProcesses() bool {
	if !hasProc() {
		return syscall.Kill(-p.group, 0) == nil
	}
	if children, isKnown := p.children(); isKnown {
		return len(children) > 0
	}
	for range 2 { // as in find
		if len(p.tree(none)) > 0 {
			return true
		}
	}
	return false
}

// remaining describes each process of the command that has not ended, parents first.
func (p *process) remaining() (names []string) {
	if !hasProc() {
		return p.remainingGroup()
	}
	for _, t := range p.awaited() {
		if !t.ended {
			names = append(names, fmt.Sprintf("%d (%s)", t.pid, output.Quote(t.name)))
		}
	}
	return names
}

// idle reports whether each process of the command is stopped, or waits for one that is. A process
// that has the terminal is not idle, for instance an interactive shell with a stopped job.
func (p *process) idle() bool {
	if !hasProc() {
		return p.halted.Load()
	}
	tree := slices.DeleteFunc(p.tree(none), func(t task) bool { return t.ended })
	waits := make(map[int]bool)
	for _, t := range tree {
		waits[t.parent] = true
	}
	for _, t := range tree {
		if !t.stopped && (t.foreground || !waits[t.pid]) {
			return false
		}
	}
	return len(tree) > 0
}
