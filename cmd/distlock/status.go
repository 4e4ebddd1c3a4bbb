package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/urfave/cli/v3"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/cmd/distlock/internal/connect"
	"github.com/lilith/distlock/cmd/distlock/internal/exit"
	"github.com/lilith/distlock/cmd/distlock/internal/output"
	"github.com/lilith/distlock/internal/advice/reword"
	"github.com/lilith/distlock/internal/advice/wording"
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/owner"
)

func newStatus() *cli.Command {
	return &cli.Command{
		Name:        "status",
		Usage:       "show who holds a key, and what each server answers",
		UsageText:   statusUsage,
		Description: statusDescription,
		Flags: slices.Concat(
			connect.Flags(), connect.GuardFlags("the `TIME` of the failover guard that your locks use (default: as stored in Redis)"),
			[]cli.Flag{&cli.BoolFlag{Name: "json", Usage: "write JSON, with durations in milliseconds"}},
		),
		Action: status,
	}
}

func status(ctx context.Context, cmd *cli.Command) error {
	t, err := connect.ParseWithKey(cmd)
	if err != nil {
		return err
	}
	if err := t.ParseGuard(cmd); err != nil {
		return err
	}
	guard := t.Config.FailoverGuard
	t.Config.FailoverGuard = min(guard, 0) // status takes no lock, so its TTL need not fit; Open refuses a negative guard
	conn, err := openWithoutLease(t)
	if err != nil {
		return err
	}
	defer conn.Close()
	words := output.GlossaryOf(cmd)
	permits := make(chan permitSurvey, 1)
	go func() { permits <- surveyPermits(ctx, conn, t) }() // so that a server that hangs costs one timeout
	found := make(chan []obstacles, 1)
	go func() { found <- readObstacles(ctx, conn, t, guard, words) }()
	st, votes, inspectErr := conn.InspectNodes(ctx, t.Key)
	r := newReport(t.Key, st, inspectErr, words)
	r.HeldMS = millis(heldFor(ctx, conn, t, st))
	survey := <-permits
	r.Permits = survey.held
	r.addHolders(votes, survey)
	for i, o := range (<-found)[:len(r.Nodes)] {
		if r.Locked || r.Nodes[i].State != "free" {
			o.JustStarted, o.JustPromoted, o.Pause = "", "", "" // Neither event casts doubt on the state.
		}
		r.Nodes[i].obstacles = o
	}
	if r.State == "free" && len(r.Permits) == 0 && r.SinceSuccessMS == 0 && r.Disagreement == "" {
		warnOfPattern(cmd, "key")
	}
	write := r.writeText
	if cmd.Bool("json") {
		write = r.writeJSON
	}
	if err := write(cmd.Root().Writer); err != nil {
		return err
	}
	if inspectErr != nil {
		// The report has the votes, so the error does not repeat them.
		return &exit.Error{Code: exit.Code(exit.FromLock(inspectErr)), Text: r.Error}
	}
	return nil
}

// openWithoutLease is t.Open for a subcommand that takes no lock. Its Locker has the default TTL, which must exceed the node
// timeout. Open would advise a longer TTL, for which the subcommand has no flag.
func openWithoutLease(t *connect.Target) (*connect.Conn, error) {
	defaults, _ := distlock.Config{}.Validate()
	if t.Config.NodeTimeout >= defaults.TTL {
		return nil, exit.Usagef("--node-timeout is %v: it must be below %v", t.Config.NodeTimeout, defaults.TTL)
	}
	return t.Open()
}

// A statusReport is the output of status. The JSON names are stable.
type statusReport struct {
	lockReport
	HeldMS  int64          `json:"held_ms,omitempty"` // age of the lease, if its fencing token tells
	Permits []permitReport `json:"permits,omitempty"`
	Nodes   []nodeReport   `json:"nodes"`
	Error   string         `json:"error,omitempty"`

	Disagreement string `json:"disagreement,omitempty"` // what it can mean that the servers differ about a holder
	showsHolders bool   // the table of the servers has a column for their holders
}

// A lockReport is the part of a report that list has too.
type lockReport struct {
	Key            string `json:"key"`
	State          string `json:"state"` // held, free, split or unknown
	Locked         bool   `json:"locked"`
	Completed      bool   `json:"completed"`                  // held because a job succeeded: see run --once
	Readers        int    `json:"readers,omitempty"`          // how many shared leases hold the key
	Owner          string `json:"owner"`                      // the name given by --owner or Config.Owner
	Token          string `json:"token"`                      // "" unless held
	FencingToken   int64  `json:"fencing_token"`              // 0 unless held
	RemainingMS    int64  `json:"remaining_ms"`               // 0 unless held, or if the key never expires
	SinceSuccessMS int64  `json:"since_success_ms,omitempty"` // age of the last success, if a server knows it
}

func newLockReport(key string, st distlock.Status) lockReport {
	r := lockReport{
		Key: key, State: "split", Locked: st.Locked, Completed: st.Completed, Readers: st.Readers,
		Owner: st.Owner, Token: st.Token, FencingToken: st.FencingToken,
		RemainingMS: millis(st.Remaining), SinceSuccessMS: millis(st.SinceSuccess),
	}
	switch {
	case st.Locked:
		r.State = "held"
	case verdictOf(st.Votes) == backend.Agreed:
		r.State = "free"
	}
	return r
}

// forJSON returns r with texts that are valid UTF-8.
func (r lockReport) forJSON() lockReport {
	r.Key, r.Owner, r.Token = output.JSONString(r.Key), output.JSONString(r.Owner), output.JSONString(r.Token)
	return r
}

type nodeReport struct {
	Node        string  `json:"node"`
	State       string  `json:"state"` // held (also if Completed), free, error or unreachable
	RemainingMS int64   `json:"remaining_ms"`
	LatencyMS   float64 `json:"latency_ms"`
	Error       string  `json:"error,omitempty"`

	Server string `json:"server,omitempty"` // if Node is no address
	nodeHolder
	DisputedPermits []permitReport `json:"disputed_permits,omitempty"`
	obstacles
}

func (n nodeReport) name() string { return output.Quote(cmp.Or(n.Server, n.Node)) }

func newReport(key string, st distlock.Status, inspectErr error, words wording.Glossary) *statusReport {
	r := &statusReport{lockReport: newLockReport(key, st)}
	for _, v := range st.Votes {
		n := nodeReport{
			Node: v.Node, State: "unreachable", RemainingMS: millis(v.Remaining),
			LatencyMS: math.Round(v.Latency.Seconds()*1e6) / 1e3,
		}
		if v.Server != v.Node {
			n.Server = v.Server
		}
		switch v.Outcome {
		case distlock.Granted:
			n.State = "free"
		case distlock.Refused:
			n.State = "held"
		default:
			var answer redis.Error
			if errors.As(v.Err, &answer) {
				n.State = "error" // the server was reached
			}
		}
		if v.Err != nil {
			n.Error = reword.Error(v.Err, words).Error()
		}
		r.Nodes = append(r.Nodes, n)
	}
	if inspectErr != nil {
		r.State = "unknown"
		r.Error, _, _ = strings.Cut(inspectErr.Error(), "\n")
	}
	return r
}

func (r *statusReport) writeJSON(w io.Writer) error {
	valid := *r
	valid.lockReport, valid.Error = r.forJSON(), output.Printable(r.Error)
	valid.Permits = permitsForJSON(r.Permits)
	valid.Nodes = slices.Clone(r.Nodes)
	for i := range valid.Nodes {
		n := &valid.Nodes[i]
		n.Node, n.Server, n.Error = output.JSONString(n.Node), output.JSONString(n.Server), output.Printable(n.Error)
		n.Owner, n.Token, n.DisputedPermits = output.JSONString(n.Owner), output.JSONString(n.Token), permitsForJSON(n.DisputedPermits)
	}
	return writeJSON(w, valid)
}

func writeJSON(w io.Writer, value any) error {
	e := json.NewEncoder(output.JSONWriter{Writer: w})
	e.SetIndent("", "  ")
	return e.Encode(value)
}

func (r *statusReport) writeText(w io.Writer) error {
	tw := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintf(tw, "key\t%s\n", output.Quote(r.Key))
	fmt.Fprintf(tw, "state\t%s\n", r.State)
	if r.Disagreement != "" {
		fmt.Fprintf(tw, "disagreement\t%s\n", strings.ReplaceAll(r.Disagreement, ". ", ".\n\t"))
	}
	for _, n := range r.Nodes {
		n.writeText(tw, n.name())
	}
	if r.Completed {
		fmt.Fprintln(tw, "completed\tyes: the job may run again after the remaining time")
		if r.RemainingMS > wording.LongPeriod.Milliseconds() {
			fmt.Fprintln(tw, "note\t"+wording.EndThePeriod)
		}
	}
	if r.Readers > 0 {
		fmt.Fprintf(tw, "readers\t%d\nremaining\t%s\n", r.Readers, lasting(r.RemainingMS))
	} else if r.Locked {
		if r.Owner != "" {
			fmt.Fprintf(tw, "owner\t%s\n", output.Quote(r.Owner))
		} else if !owner.IsValue(r.Token) {
			fmt.Fprintln(tw, "note\tanother library or program has set this key, so distlock list leaves it out")
		}
		fmt.Fprintf(tw, "token\t%s\n", output.Quote(r.Token))
		fmt.Fprintf(tw, "fencing token\t%d\n", r.FencingToken)
		if r.HeldMS > 0 {
			fmt.Fprintf(tw, "held for\t%s\n", lasting(r.HeldMS))
		}
		fmt.Fprintf(tw, "remaining\t%s\n", lasting(r.RemainingMS))
	}
	if r.SinceSuccessMS > 0 {
		fmt.Fprintf(tw, "last success\t%s ago\n", lasting(r.SinceSuccessMS))
	}
	if len(r.Permits) > 0 {
		fmt.Fprintf(tw, "other permits\t%d held; the state above is that of permit 0\n", len(r.Permits))
		fmt.Fprintln(tw, "\nPERMIT\tOWNER\tTOKEN\tREMAINING")
	}
	for _, p := range r.Permits {
		name := cmp.Or(output.Quote(p.Owner), "-")
		fmt.Fprintf(tw, "%d\t%s\t%s\t%s\n", p.Permit, name, output.Quote(p.Token), lasting(p.RemainingMS))
	}
	if err := tw.Flush(); err != nil {
		return err
	}
	r.writeNodes(tw)
	if err := tw.Flush(); err != nil {
		return err
	}
	r.writeDisputedPermits(tw)
	return tw.Flush()
}

// writeNodes writes the table with a row for each server.
func (r *statusReport) writeNodes(w io.Writer) {
	heading := "\nNODE\tSTATE\tREMAINING\tLATENCY"
	if r.showsHolders {
		heading += "\tHOLDER"
	}
	fmt.Fprintln(w, heading)
	for _, n := range r.Nodes {
		state, remaining, holder := n.State, "-", "-"
		if n.State == "held" {
			remaining, holder = lasting(n.RemainingMS), n.text()
		}
		if n.Completed {
			state = "completed"
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%.1fms", n.name(), state, remaining, n.LatencyMS)
		if r.showsHolders {
			fmt.Fprintf(w, "\t%s", holder)
		}
		if n.Error != "" {
			fmt.Fprintf(w, "\t%s", output.Printable(strings.ReplaceAll(n.Error, "\n", " ")))
		}
		fmt.Fprintln(w)
	}
}

// millis rounds up, because 0 means that a key never expires.
func millis(d time.Duration) int64 { return (d + time.Millisecond - 1).Milliseconds() }

// lasting formats a remaining lifetime. A key without expiry was set by another program.
func lasting(ms int64) string {
	if ms <= 0 {
		return "no expiry"
	}
	return (time.Duration(ms) * time.Millisecond).String()
}
