package explore

import (
	"cmp"
	"context"
	"encoding"
	"fmt"
	"io"
	"net"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock/internal/rig/twin"
	"github.com/lilith/distlock/internal/scripts"
)

// A link is the way from one process to one node.
type link struct {
	downUntil    time.Duration // connections are refused
	stalledUntil time.Duration // requests are held back
	heldUntil    time.Duration // replies are held back

	answered time.Duration // when the node last did
	isSilent bool          // a request has failed since
}

// A request is one script on its way to a node and back. Without a fault it runs at once, and is answered a
// millisecond later.
type request struct {
	process    *process
	node       *node
	cmd        redis.Cmder
	script     string // its name, or "wait"
	source     string
	keys, argv []string
	mayChange  []string // the values among argv that are its process's own when it is sent, or successes
	wait       *request // the WAIT behind it
	isUnwanted bool     // it asks for a lock, and is written after its attempt has failed
	answered   chan struct{}

	opened time.Duration // of its connection if that is outside the pool, and otherwise forever

	// A fault sets these.
	delay   time.Duration // until it runs; forever if it is lost
	breaks  time.Duration // if not 0, its connection breaks after that time
	refusal error         // the node answers this instead of running it
	report  error         // a proxy answers this when its connection breaks

	confirmed int // of a WAIT: how many replicas get the writes before it
}

func (r *request) String() string {
	text := fmt.Sprintf("%s %s of process %d on node %d", r.script, r.keys[0], r.process.index, r.node.index)
	if r.node != r.process.w.nodes[r.node.index] {
		text += ", the old master"
	}
	return text
}

// A briefAnswer prints an answer on one line. Of INFO replication it keeps the replicas, and it shortens ids.
type briefAnswer struct{ value any }

func (a briefAnswer) String() string {
	needless := regexp.MustCompile(`\b([0-9a-f]{6})[0-9a-f]{34}\b|(# Replication|role:.*|connected_slaves:.*|master_repl.*|repl_.*)?\r\n|ip=.*online,`)
	return needless.ReplaceAllString(fmt.Sprint(a.value), "$1")
}

func (r *request) link() *link { return &r.process.links[r.node.index] }

// isRelease reports whether r ends the lease of its first argument.
func (r *request) isRelease() bool {
	return r.script == "release" || r.script == "unshare" || r.script == "handover" || r.script == "complete"
}

// isRepair reports whether r is an acquisition with a negative hint.
func (r *request) isRepair() bool { return r.script == "acquire" && strings.HasPrefix(r.argv[2], "-") }

// newToken returns the token for which r asks for a lock, or "".
func (r *request) newToken() string {
	switch r.script {
	case "acquire", "contend", "outwait", "share":
		return r.argv[0]
	case "handover":
		return r.argv[3]
	}
	return ""
}

// sources has the scripts by their hashes. It outlasts the runs, so that each script is sent once.
var sources sync.Map

// newClient returns the client of p for n.
func (w *world) newClient(p *process, n *node) redis.UniversalClient {
	handle := func(ctx context.Context, cmd redis.Cmder) error {
		r := &request{process: p, node: n, cmd: cmd, script: cmd.Name(), answered: make(chan struct{}), opened: forever}
		if opened, isOutsideThePool := twin.OpenedAt(ctx); isOutsideThePool {
			r.opened = opened.Sub(w.began)
		}
		if r.script == "client" {
			list := ""
			w.apply(func() { list = n.reachedBy(p, forever).listClients() })
			return twin.Answer(cmd, list, nil)
		}
		time.Sleep(time.Duration(w.outage.connects.Load()) - w.now()) // go-redis reads the arguments only then
		if r.script != "wait" && !r.readScript() {
			w.post(func() { w.hasLoadedScripts = true })
			return twin.Answer(cmd, nil, twin.Error("NOSCRIPT No matching script"))
		}
		switch isComment := r.script != "wait" && !strings.Contains(r.source, "\n"); {
		case isComment && strings.Contains(r.source, "probe"):
			w.post(func() { w.answerProbe(r) })
		case isComment: // it takes the place of a cancelled script
			w.post(func() { w.answerCancelled(r) })
		default:
			r.isUnwanted = p.hasFailed(r.newToken())
			w.post(func() { w.arrived = append(w.arrived, r) })
		}
		select {
		case <-r.answered:
			return cmd.Err()
		case <-w.over:
			return twin.Answer(cmd, nil, redis.ErrClosed)
		}
	}
	subscribe := func(context.Context) (net.Conn, error) {
		s := &subscription{process: p, node: n, opened: w.now()}
		s.Wire = twin.NewWire(func(words []string) { w.post(func() { s.carry(words) }) }, func() { s.isClosed.Store(true) }, nil)
		w.post(func() { n.wires = append(n.wires, s.Wire) })
		return s.Wire, nil
	}
	client := twin.Client(fmt.Sprint("node", n.index), handle, subscribe)
	if w.program.faults&slotFaults != 0 {
		return anyClient{UniversalClient: client}
	}
	return client
}

// answerCancelled answers a script that does nothing, unless no request reaches the node.
func (w *world) answerCancelled(r *request) {
	l := r.link()
	if w.now() < max(l.downUntil, w.outage.resetsUntil) {
		r.answer(nil, syscall.ECONNREFUSED)
		return
	}
	l.answered, l.isSilent = w.now(), false
	r.answer(nil, redis.Nil)
}

// answerProbe answers a probe. Like any script, it waits for the end of a pause, and behind the node's backlog. It
// passes other faults, so that their requests are copied.
func (w *world) answerProbe(r *request) {
	if wait := max(w.outage.pausedUntil, r.node.busyUntil) - w.now(); wait > 0 {
		w.after(wait+ms, func() { w.answerCancelled(r) })
	} else {
		w.answerCancelled(r)
	}
}

// anyClient seems to wrap two clients. The library cannot tell its kind, so it expects the errors of a Cluster.
type anyClient struct {
	redis.UniversalClient
	*anyClient //nolint:unused // the library finds it by reflection
}

// readScript fills in r from its EVAL or EVALSHA, and reports whether the script is known.
func (r *request) readScript() bool {
	args := r.cmd.Args()
	if r.source = args[1].(string); r.cmd.Name() == "eval" {
		sources.Store(scripts.Hash(r.source), r.source)
	} else if source, isKnown := sources.Load(r.source); isKnown {
		r.source = source.(string)
	} else {
		return false
	}
	r.script, _, _ = strings.Cut(strings.TrimPrefix(r.source, "-- "), ":")
	var words []string
	for _, arg := range args[scripts.FirstKey:] {
		word, isString := arg.(string)
		if !isString {
			word = arg.(fmt.Stringer).String()
		}
		words = append(words, word)
	}
	r.keys, r.argv = words[:args[2].(int)], words[args[2].(int):]
	return true
}

// sendArrived sends the requests of this moment, in an order that does not depend on the goroutines.
func (w *world) sendArrived() {
	slices.SortStableFunc(w.arrived, func(a, b *request) int {
		return cmp.Or(a.process.index-b.process.index, a.node.index-b.node.index, cmp.Compare(a.script, b.script),
			slices.Compare(a.keys, b.keys), slices.Compare(a.argv, b.argv))
	})
	for _, r := range w.arrived { // before any fault, because one command of a pipeline stands for all
		args := r.cmd.Args()
		if mark, is := args[len(args)-1].(encoding.BinaryMarshaler); is && w.now() >= r.link().downUntil {
			_, _ = mark.MarshalBinary() // tells the library that the request has left
		}
	}
	for _, wait := range w.arrived {
		if wait.script == "wait" { // it follows a script that only confirms, in one pipeline
			i := slices.IndexFunc(w.arrived, func(r *request) bool {
				return r.link() == wait.link() && r.wait == nil &&
					slices.Contains([]string{"confirm", "extend_share", "rehearse", "start_guard"}, r.script)
			})
			if i < 0 { // the script was not known
				wait.answer(int64(0), nil)
			} else {
				w.arrived[i].wait, wait.confirmed = wait, len(wait.node.replicas)
			}
		}
	}
	for _, r := range w.arrived {
		if r.script != "wait" {
			w.send(r)
		}
	}
	w.arrived = nil
}

// send gives r the fault that the plan has for it, and schedules its events.
func (w *world) send(r *request) {
	sent, l := w.now(), r.link()
	if r.isRelease() {
		w.token(r.argv[0]).releasedOn |= 1 << r.node.index
	}
	if token := r.newToken(); token != "" {
		r.process.tokens[token] = true
	}
	for _, value := range r.argv {
		if r.process.tokens[value] || strings.HasSuffix(value, completed) {
			r.mayChange = append(r.mayChange, value)
		}
	}
	if sent < l.downUntil {
		w.noteDelay(r, ms, true)
		time.AfterFunc(ms, func() { r.answer(nil, syscall.ECONNREFUSED) }) // no event: a run may end meanwhile
		return
	}
	w.checkIsWanted(r)
	w.checkLoad(r)
	w.checkRenewalIsPrompt(r)
	w.takeStep(step{w, r.node, r})

	if sent < w.outage.resetsUntil {
		r.delay, r.breaks = forever, 400*ms // as long as go-redis repeats a dial
	}
	runsAfter := r.node.serve(r, max(r.delay, l.stalledUntil-sent, w.outage.pausedUntil-sent))
	answersAfter := cmp.Or(r.breaks, max(runsAfter+ms, l.heldUntil-sent))
	w.noteDelay(r, answersAfter, r.breaks > 0 || r.refusal != nil)
	isForCalls := r.script != "watch" // The library's other parts learn nothing from a question of the watch.
	for c := range r.process.calls {
		if isForCalls {
			c.requestTime += answersAfter
		}
	}
	var value any
	err := io.EOF
	if runsAfter < forever {
		w.latestReply = max(w.latestReply, answersAfter-runsAfter)
		w.after(runsAfter, func() { value, err = w.execute(r) })
	}
	w.after(answersAfter, func() {
		if r.breaks > 0 {
			value, err = nil, cmp.Or(r.report, io.EOF)
		}
		if isForCalls {
			w.noteResult(r, sent, err)
		}
		r.answer(value, err)
	})
}

// noteResult tells the calls and the link of r, which was sent at the given time, that it has ended with err.
func (w *world) noteResult(r *request, sent time.Duration, err error) {
	took, l := w.now()-sent, r.link()
	for c := range r.process.calls {
		c.metAnError = c.metAnError || err != nil
		if err == nil && took <= c.longestRequest() {
			c.answeredTime += min(took, w.now()-c.began)
		}
	}
	l.isSilent = r.breaks > 0 && r.report == nil && (l.isSilent || l.answered <= sent)
	if !l.isSilent {
		l.answered = w.now()
	}
}

func (r *request) answer(value any, err error) {
	if isClosed(r.process.w.over) {
		return
	}
	if r.wait != nil {
		r.wait.answer(int64(r.wait.confirmed), cmp.Or(err, r.wait.refusal))
	}
	_ = twin.Answer(r.cmd, value, err)
	close(r.answered)
}

// execute runs r on its node, notes what the node has seen, and checks the rules.
func (w *world) execute(r *request) (value any, err error) {
	master := r.node
	r.node = master.reachedBy(r.process, r.opened)
	n := r.node
	if r.wait != nil {
		r.wait.confirmed = min(r.wait.confirmed, n.connectedReplicas())
	}
	if n.refusesKeys(r.keys) {
		r.refusal = twin.Error("TRYAGAIN Multiple keys request during rehashing of slot")
	}
	if w.now() < w.outage.refusesUntil {
		r.refusal = w.outage.refusal
	}
	if strings.HasPrefix(r.script, "extend") {
		w.token(r.argv[0]).isOverdue = r.refusal != nil
	}
	if n.isLoading {
		r.refusal = twin.Error(twin.Loading.Text)
	}
	if r.refusal != nil {
		w.logf("%v: %v", r, r.refusal)
		return nil, r.refusal
	}
	args := []any{"eval", r.source, len(r.keys)}
	for _, word := range slices.Concat(r.keys, r.argv) {
		args = append(args, word)
	}
	before := n.current()
	value, err = n.do(args...)
	w.logf("%v, ARGV %.12s: %v", r, r.argv, briefAnswer{cmp.Or[any](err, value)})

	n.noteReport(r, value)
	n.witness.note(r, value, w.now())
	if n.refusalMovesPool && r.opened == forever && strings.Contains(fmt.Sprint(err), "READONLY") {
		n.servesUntil = w.now()
	}
	if r.script == "watch" {
		return value, err
	}
	w.checkRecovery(r, before, value)
	w.noteWhatDelaysCalls(r, value)
	n.beforeLastRequest = before
	for _, e := range newLocks(before, n.stored) {
		t := w.token(e.value)
		if !w.isMajority(t.setOn) {
			t.granted = w.now()
		}
		t.setOn |= 1 << n.index
		if r.script != "restore" {
			t.grantedOn |= 1 << n.index
		}
		n.beforeLastGrant = before
	}
	switch {
	case (r.script == "extend" || r.script == "restore") && withoutEpoch(value) == int64(1):
		w.token(r.argv[0]).extendedOn |= 1 << n.index
	case r.script == "complete" && value == int64(1), r.script == "success" && r.argv[0] != scripts.None:
		w.token(strings.TrimSuffix(r.argv[0], completed)).recorded = w.now()
	}
	for i := range n.replicas {
		if r.wait != nil && i < r.wait.confirmed {
			n.replicas[i] = n.stored
		}
	}
	switch {
	case n == master:
	case w.program.replicas > 0:
		master.oweUnconfirmed(r)
	default:
		master.owe(n.replicas[0])
	}
	if err == nil {
		n.noteGuardOf(r)
	}
	w.checkOthersKeys(r, before)
	w.checkCounters(r, before)
	w.checkNothingComesBack(r, before)
	if _, isRepeated := n.released[r.argv[0]]; r.isRelease() && !isRepeated && len(r.keys) > 1 {
		n.released[r.argv[0]] = w.now()
	}
	return value, err
}
