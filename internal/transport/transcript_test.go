package transport

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/transport/admit"
	"github.com/lilith/distlock/internal/transport/probe"
	"github.com/lilith/distlock/internal/transport/window"
)

var update = flag.Bool("update", false, "write the transcripts in testdata anew")

// TestTranscripts plays each file in testdata to a real lane, on virtual time. testdata/README.md has the format.
func TestTranscripts(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			want, err := os.ReadFile(file)
			require.NoError(t, err)
			var got string
			synctest.Test(t, func(t *testing.T) { got = play(t, string(want)) })
			if *update {
				require.NoError(t, os.WriteFile(file, []byte(got), 0o644))
				return
			}
			require.Equal(t, string(want), got, "if the change is intended, run this test with -update")
		})
	}
}

// A transcript drives one lane. It lets only one thing happen at a time, so its output is always the same.
type transcript struct {
	*scriptedServer
	t     *testing.T
	lane  *lane
	began instant

	// The goroutines of the lane change these fields under the server's mutex. The transcript uses them while those are blocked.
	out                  strings.Builder
	isQuiet, isOver      bool
	numbers              map[*flight]int
	wantsToStart         bool            // The lane has asked for a goroutine for its next flight.
	idleWorkers          []time.Duration // the time of each worker's next attempt
	served, late, failed int
}

// play returns the text of a transcript with new output.
func play(t *testing.T, text string) string {
	p := &transcript{t: t, scriptedServer: newScriptedServer(), numbers: map[*flight]int{}}
	defer p.shutDown()
	for line := range strings.Lines(text) {
		if strings.HasPrefix(line, " ") {
			require.Contains(t, line, " ms  window ", "only output is indented")
			continue
		}
		p.out.WriteString(line)
		if words := strings.Fields(line); len(words) > 0 && words[0] != "#" {
			args := &arguments{t, words[1:]}
			p.execute(words[0], args)
			require.Empty(t, args.words, "unknown words in %q", line)
		}
	}
	return p.out.String()
}

func (p *transcript) execute(name string, args *arguments) {
	if p.lane == nil {
		require.Equal(p.t, "client", name, "the first command")
		p.connect(args)
		return
	}
	now := p.lane.sender.now()
	switch name {
	case "server":
		p.distance, p.cost = args.duration("distance", p.distance), args.duration("cost", p.cost)
		return
	case "pause":
		p.pause(now, args.length())
		return
	case "outage":
		p.outage(now, args.length())
		return
	case "send":
		count, kind, limit := args.count(), args.next(), args.duration("time", time.Second)
		for range count {
			p.send(kind, limit)
		}
		p.settle()
	case "run", "skip":
		p.isQuiet = name == "skip"
		p.runUntil(now + args.length())
		p.isQuiet = false
	default:
		p.t.Fatalf("there is no command %q", name)
	}
	p.summarize()
}

func (p *transcript) connect(args *arguments) {
	p.timeout = args.duration("read-timeout", defaultReadTimeout)
	p.main.size, p.pipelines.size = args.number("pool", 20), args.number("pipeline-pool", 10)
	p.main.alive, p.pipelines.alive = args.number("idle", 0), args.number("pipeline-idle", 0)
	s := New(&Client{Commander: p.scriptedServer, Topology: oneServer{server: p.scriptedServer}, Kind: Plain},
		Options{NoPipelining: args.has("no-pipelining"), Confirms: args.has("min-replicas"), InQuorum: args.has("quorum")})
	s.observer = p
	time.Sleep(time.Minute) // An instant of 0 means that something has not happened yet.
	p.lane, p.began = s.laneOf(route{server: p.scriptedServer, confirms: args.has("confirmations")}), s.now()
	p.lane.start = func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.wantsToStart = true
		p.wake()
	}
}

// send queues one request whose caller has so much time.
func (p *transcript) send(kind string, limit time.Duration) {
	c := &caller{transcript: p}
	r := &c.request
	r.Eval, r.Context, r.Receiver = scripts.Extend.EvalOn("job", "token"), context.Background(), c
	r.Timeout, r.Patience = 200*time.Millisecond, limit
	if p.lane.confirms {
		r.Replicas = Replicas{Count: 1, Within: time.Second}
	}
	switch strings.TrimSuffix(kind, "s") {
	case "attempt":
		r.MaxDelay = limit
	case "worker":
		r.MaxDelay, c.repeatsWith = limit, limit
	case "renewal":
		r.LeaseLeft, r.Patience = limit, limit/2
	case "early-renewal":
		r.IsEarly, r.Patience = true, limit/2
	case "release":
		r.EndsLease = true
	default:
		p.t.Fatalf("there are no %s", kind)
	}
	p.lane.sender.Send(r)
}

// runUntil lets the time pass, and the server answer.
func (p *transcript) runUntil(end instant) {
	for s := p.lane.sender; ; {
		p.settle()
		next, dueAt := p.nextCall()
		if dueAt <= s.now() {
			p.advance(next)
			continue
		}
		if s.now() >= end {
			return
		}
		// The lane's timer may fire during the wait. It takes this mutex, and so comes after all that was done up to here.
		s.mu.Lock()
		due := time.After(min(dueAt, end) - s.now())
		s.mu.Unlock()
		select {
		case <-due:
		case <-p.woken:
		}
	}
}

// settle lets everything happen that takes no time.
func (p *transcript) settle() {
	for {
		synctest.Wait()
		switch {
		case len(p.arrived) > 0:
			p.acceptCalls()
		case len(p.idleWorkers) > 0:
			limit := p.idleWorkers[0]
			p.idleWorkers = p.idleWorkers[1:]
			p.send("worker", limit)
		case p.wantsToStart:
			p.wantsToStart = false
			go p.lane.carry(nil)
		default:
			return
		}
	}
}

// acceptCalls gives the new calls of go-redis their connections: the flights in their order, and then all others.
func (p *transcript) acceptCalls() {
	for _, f := range p.lane.flights {
		if p.numbers[f] == 0 {
			require.True(p.t, f.requests[0].EndsLease, "only sendReleases starts flights that were not admitted")
			p.admitted(f, "releases leave in a stall")
		}
	}
	calls := p.arrived
	p.arrived = nil
	slices.SortStableFunc(calls, func(a, b *scriptedCall) int {
		return cmp.Or(cmp.Compare(a.kind, b.kind), cmp.Compare(p.numbers[a.flight], p.numbers[b.flight]))
	})
	for _, c := range calls {
		p.accept(c, p.lane.sender.now())
	}
}

// advance completes the login of c or ends it, and reports what the lane does not report itself.
func (p *transcript) advance(c *scriptedCall) {
	now := p.lane.sender.now()
	if c.isLoggingIn && c.err == nil {
		p.write(c, now)
		return
	}
	outcome := "is answered"
	if c.err != nil {
		outcome = "times out"
	}
	switch {
	case c.kind != aFlight:
		p.print("%s %s", c.kind, outcome)
	case !slices.Contains(p.lane.flights, c.flight):
		p.print("the stuck flight %d %s", p.numbers[c.flight], outcome)
	case c.err != nil:
		p.print("flight %d %s", p.numbers[c.flight], outcome)
	}
	p.end(c)
}

func (p *transcript) summarize() {
	l := p.lane
	text := fmt.Sprintf("%d served, %d late, %d failed, %d in flight", p.served, p.late, p.failed, l.inFlight)
	if len(l.queue) > 0 {
		_, why := l.room(l.sender.now())
		if why == admit.QueueEmpty {
			why = "early renewals wait for their next flight"
		}
		text += fmt.Sprintf(", %d queued: %s", len(l.queue), why)
	}
	p.print("= %s", text)
}

// shutDown ends all calls, and lets the remaining requests run out of time.
func (p *transcript) shutDown() {
	if p.lane == nil {
		return
	}
	p.isQuiet, p.isOver = true, true
	for len(p.calls) > 0 || p.lane.isBusy() {
		p.runUntil(p.lane.sender.now() + time.Second)
	}
	p.lane.timer.Stop()
}

func (p *transcript) print(format string, args ...any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.isQuiet {
		at := float64(p.lane.sender.now()-p.began) / float64(time.Millisecond)
		fmt.Fprintf(&p.out, "%9.1f ms  window %-4d  %s\n", at, p.lane.window.Size, fmt.Sprintf(format, args...))
	}
}

func (p *transcript) admitted(f *flight, why admit.Reason) {
	p.numbers[f] = len(p.numbers) + 1
	p.print("flight %d leaves with %d: %s", p.numbers[f], len(f.requests), why)
}

func (p *transcript) resized(f *flight, why window.Reason) {
	if why.Finding == window.NoAnswer {
		p.print("%s, %s", why.Finding, why.Change)
		return
	}
	w, short := &p.lane.window, func(d time.Duration) time.Duration { return d.Round(100 * time.Microsecond) }
	state := fmt.Sprintf("target %v, distance %v", short(w.Target()), short(w.Distance))
	if w.Detour > 0 {
		state += fmt.Sprintf(", detour %v", short(w.Detour))
	}
	if w.Load != window.Light {
		state += ", " + w.Load.String()
	}
	p.print("flight %d took %v: %s, %s (%s)", p.numbers[f], short(w.RoundTrip), why.Finding, why.Change, state)
}

func (p *transcript) planned(r probe.Round) {
	p.print("round of %d: %s (next in %v)", r.Probes, r.Reason, r.Interval.Round(time.Millisecond))
}

// A caller is the Receiver of one request.
type caller struct {
	*transcript
	request     Request
	timesStuck  int           // of the request, as far as they are reported
	repeatsWith time.Duration // the time of a worker's next attempt; 0 for other callers
}

func (*caller) IsWanted() bool { return true }
func (*caller) CopyRan()       {}

// MayCopy reports a stuck flight when its first request is about to be copied.
func (c *caller) MayCopy() bool {
	if r := &c.request; r.timesStuck > c.timesStuck && r.flight.requests[0] == r {
		c.print("flight %d is stuck", c.numbers[r.flight])
	}
	c.timesStuck = c.request.timesStuck
	return true
}

func (c *caller) Receive(res Result) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch r := &c.request; {
	case res.Err != nil:
		c.failed++
	case r.sender.now() > r.sentAt+max(r.Patience, r.LeaseLeft):
		c.late++
	default:
		c.served++
	}
	if c.repeatsWith > 0 && !c.isOver {
		c.idleWorkers = append(c.idleWorkers, c.repeatsWith)
		c.wake()
	}
}
