package report_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/chaos/report"
	"github.com/lilith/distlock/internal/chaos/check"
)

// sampleReport returns a random report of a run of 31 s with five nodes, six clients, two keys and 300
// faults. If violated is true, it has violations and demonstrations.
func sampleReport(seed uint64, violated bool) *report.Report {
	r := rand.New(rand.NewPCG(seed, 1))
	h := &history.History{Elapsed: 31_412 * time.Millisecond, Healed: 25_100 * time.Millisecond, Settled: 30 * time.Second}
	report := &report.Report{
		Layer: "embedded", Seed: seed, Command: fmt.Sprintf("distlock chaos --seed %d --duration 25s --nodes 5", seed),
		Version: map[string]string{"go": "go1.26.0", "go-redis": "v9.23.0", "miniredis": "v2.40.0", "machine": "linux/amd64, 2 cores"},
		Began:   time.Date(2026, 3, 14, 15, 9, 26, 535_000_000, time.UTC),
		TTL:     800 * time.Millisecond, Guard: 900 * time.Millisecond,
		Unreached: map[string]string{
			"tls": "the nodes were started without TLS", "clock-rate": "miniredis has one rate",
			"noscript/fence": "a resource runs no script on the nodes",
		},
		Counts:  map[string]int{"acquired": 0, "faults": 300, "refused": 812},
		History: h,
	}
	for i := range 5 {
		report.Nodes = append(report.Nodes, fmt.Sprintf("node %d", i))
	}
	for i := range 6 {
		report.Clients = append(report.Clients, fmt.Sprintf("client %d", i))
	}
	sampleFaults(r, h, report)
	for _, key := range []string{"invoices", "stock"} {
		sampleOps(r, h, report, key)
	}
	slices.SortStableFunc(h.Ops, func(a, b history.Op) int { return int(a.End - b.End) })
	for i, k := range []history.OpKind{history.OpAcquire, history.OpExtend, history.OpRenew, history.OpRelease} {
		base := time.Duration(700+400*i) * time.Microsecond
		report.Latency = append(report.Latency,
			history.Latency{Kind: k, Count: 1200 / (i + 1), P50: base, P90: 2 * base, P99: 5 * base, Max: 30 * base},
			history.Latency{
				Kind: k, Faulty: true, Count: 2400 / (i + 1), P50: 2 * base, P90: 40 * base, P99: 160 * base,
				Max: 900 * base,
			})
	}
	report.Matrix = check.Reached(h)
	report.Matrix[history.NoScript][history.FenceColumn] = 0
	if violated {
		sampleFindings(report)
	}
	return report
}

func sampleFaults(r *rand.Rand, h *history.History, report *report.Report) {
	for i := range 300 {
		row := history.Row(r.IntN(len(history.Rows())))
		if row == history.TLSFailure || row == history.ClockRate {
			row = history.NodeCrash
		}
		start := time.Duration(r.Int64N(int64(24 * time.Second)))
		in := history.Injection{Row: row, Start: start, End: start + time.Duration(r.ExpFloat64()*float64(500*time.Millisecond))}
		switch {
		case row == history.ClientPause || row == history.HolderCrash:
			in.Client = report.Clients[r.IntN(6)]
			in.Fault = fmt.Sprintf("%v of %s", row, in.Client)
		case i%30 == 0 && row == history.Partition:
			in.Nodes = report.Nodes[1:4]
			in.Fault = "partition (both ways) of nodes 1, 2, 3"
		default:
			in.Node = report.Nodes[r.IntN(5)]
			in.Fault = fmt.Sprintf("%v on %s", row, in.Node)
		}
		switch row {
		case history.ClockForward:
			in.Breaks = history.SoundClocks
		case history.CrashMemoryLost, history.KeysLost, history.OlderData:
			in.Breaks = history.KeptMemory
		default:
		}
		h.Injections = append(h.Injections, in)
	}
	slices.SortStableFunc(h.Injections, func(a, b history.Injection) int { return int(a.Start - b.Start) })
}

// sampleOps adds leases of a key, one after the other, and some failed acquisitions.
func sampleOps(r *rand.Rand, h *history.History, report *report.Report, key string) {
	ms := func(most int) time.Duration { return time.Duration(r.Int64N(int64(most)*1_000_000) + 200_000) }
	fencing := int64(1_773_500_966_000_000)
	for now := ms(20); now < 30*time.Second; {
		fencing += 1 + r.Int64N(1000)
		token := fmt.Sprintf("%08x-0000-4000-8000-%012x", r.Uint32(), fencing)
		o := history.Op{Client: report.Clients[r.IntN(6)], Key: key, Token: token, Fencing: fencing, TTL: 800 * time.Millisecond}
		add := func(kind history.OpKind, start, end time.Duration, outcome history.Outcome, change func(*history.Op)) {
			p := o
			p.Kind, p.Start, p.End, p.Outcome = kind, start, end, outcome
			if change != nil {
				change(&p)
			}
			h.Ops = append(h.Ops, p)
		}
		until := func(t time.Duration) func(*history.Op) {
			return func(p *history.Op) { p.Until, p.Attempts = t+790*time.Millisecond, 1+r.IntN(3) }
		}
		if r.IntN(3) == 0 { // a failed acquisition
			outcome := []history.Outcome{history.Held, history.Held, history.Unavailable}[r.IntN(3)]
			add(history.OpAcquire, now, now+ms(300), outcome, func(p *history.Op) {
				p.Client, p.Token, p.Fencing, p.Err = report.Clients[r.IntN(6)], "", 0, "distlock: "+string(outcome)
			})
		}
		granted := now + ms(8)
		add(history.OpAcquire, now, granted, history.Done, until(now))
		report.Counts["acquired"]++
		report.Counts[check.FaultLeases]++
		end := granted + ms(120)
		add(history.OpOpen, granted, granted+ms(2), history.Done, nil)
		add(history.OpWrite, granted+ms(4), granted+ms(9), history.Done, func(p *history.Op) { p.Value = fencing % 1000 })
		switch r.IntN(12) {
		case 0:
			end = granted + 300*time.Millisecond
			add(history.OpRenew, granted+200*time.Millisecond, end, history.Lost,
				func(p *history.Op) { p.Err = "distlock: lost: 3 of 5 nodes" })
			add(history.OpWrite, end, end+ms(3), history.Stale, nil)
		case 1:
			end = now + 790*time.Millisecond // the lease expires
			add(history.OpSignal, granted, end, history.Done, nil)
		case 2:
			for i := range 3 {
				end += 300 * time.Millisecond
				add([]history.OpKind{history.OpRenew, history.OpRenew, history.OpExtend}[i], end, end+ms(4), history.Done,
					until(end))
			}
			add(history.OpRelease, end+5*time.Millisecond, end+10*time.Millisecond, history.Done, nil)
			end += 10 * time.Millisecond
		default:
			add(history.OpRelease, end, end+ms(4), history.Done, nil)
		}
		now = end + ms(10)
	}
}

// sampleFindings adds two violations and some demonstrations. The first violation is an overlap in the
// history.
func sampleFindings(report *report.Report) {
	h := report.History
	first := slices.IndexFunc(h.Ops, func(o history.Op) bool {
		return o.Kind == history.OpAcquire && o.Outcome == history.Done && o.Start > 12*time.Second && o.Client != "client 5"
	})
	o := h.Ops[first]
	o.Client, o.Token, o.Fencing = "client 5", "ffffffff-0000-4000-8000-000000000000", o.Fencing-7
	o.Start, o.End = o.Start+3*time.Millisecond, o.End+15*time.Millisecond
	h.Ops = append(h.Ops, o)
	report.Verdict = history.Verdict{Overlaps: 3, StaleWrites: 17, LostUpdates: 5}
	report.Verdict.Violations = []history.Violation{
		{
			Invariant: "I1", At: o.End, Key: o.Key, Clients: []string{h.Ops[first].Client, "client 5"},
			Text: fmt.Sprintf("%s and client 5 both held %q from %v on, and no assumption was broken", h.Ops[first].Client, o.Key, o.End),
		},
		{
			Invariant: "I2", At: o.End + 40*time.Microsecond, Key: o.Key, Clients: []string{"client 5"},
			Text: fmt.Sprintf("fencing token %d was given after %d", o.Fencing, h.Ops[first].Fencing),
		},
	}
	for i, a := range []history.Assumption{history.SoundClocks, history.KeptMemory, ""} {
		report.Verdict.Demonstrations = append(report.Verdict.Demonstrations, history.Demonstration{
			Assumption: a, At: time.Duration(4+6*i) * time.Second,
			Text: fmt.Sprintf("client %d and client %d held %q at the same time; the resource refused the write of the first", i, i+1, "stock"),
		})
	}
}

const ms = time.Millisecond
