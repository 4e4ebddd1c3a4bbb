package main

import (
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
	"github.com/lilith/distlock/internal/majority"
)

func newStatus() *cli.Command {
	return &cli.Command{
		Name:      "status",
		Usage:     "show whether a key is locked, and what each server answers",
		UsageText: "distlock status --node URL [--node URL ...] --key KEY [--json]",
		Description: `The state is one of
   held     one owner has the key on most of the servers, or a job of run --once has succeeded
            and its period is not over
   free     the key can be locked
   split    some servers have the key, but no owner has a majority
   unknown  too few servers answered

Exit codes:
   0    the state is known
   64   usage: a flag is missing or wrong
   69   unavailable: too few servers answered, or they rejected the request`,
		Flags:  append(connect.Flags(), &cli.BoolFlag{Name: "json", Usage: "write JSON, with durations in milliseconds"}),
		Action: status,
	}
}

func status(ctx context.Context, cmd *cli.Command) error {
	t, err := connect.ParseWithKey(cmd)
	if err != nil {
		return err
	}
	conn, err := t.Open()
	if err != nil {
		return err
	}
	defer conn.Close()
	st, inspectErr := conn.Inspect(ctx, t.Key)
	r := newReport(t.Key, st, inspectErr)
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

// A report is the output of status. The JSON names are stable.
type report struct {
	Key          string       `json:"key"`
	State        string       `json:"state"` // held, free, split or unknown
	Locked       bool         `json:"locked"`
	Completed    bool         `json:"completed"`         // held because a job succeeded: see run --once
	Readers      int          `json:"readers,omitempty"` // how many shared leases hold the key
	Owner        string       `json:"owner"`             // the name given by --owner or Config.Owner
	Token        string       `json:"token"`             // "" unless held
	FencingToken int64        `json:"fencing_token"`     // 0 unless held
	RemainingMS  int64        `json:"remaining_ms"`      // 0 unless held, or if the key never expires
	Nodes        []nodeReport `json:"nodes"`
	Error        string       `json:"error,omitempty"`
}

type nodeReport struct {
	Node        string  `json:"node"`
	State       string  `json:"state"` // held, free, error or unreachable
	RemainingMS int64   `json:"remaining_ms"`
	LatencyMS   float64 `json:"latency_ms"`
	Error       string  `json:"error,omitempty"`
}

func newReport(key string, st distlock.Status, inspectErr error) *report {
	r := &report{
		Key: key, State: "split", Locked: st.Locked, Completed: st.Completed, Readers: st.Readers, Owner: st.Owner, Token: st.Token,
		FencingToken: st.FencingToken, RemainingMS: st.Remaining.Milliseconds(),
	}
	for _, v := range st.Votes {
		n := nodeReport{
			Node: v.Node, State: "unreachable", RemainingMS: v.Remaining.Milliseconds(),
			LatencyMS: math.Round(v.Latency.Seconds()*1e6) / 1e3,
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
			n.Error = output.Error(v.Err)
		}
		r.Nodes = append(r.Nodes, n)
	}
	switch {
	case inspectErr != nil:
		r.State = "unknown"
		r.Error, _, _ = strings.Cut(inspectErr.Error(), "\n")
	case st.Locked:
		r.State = "held"
	case majority.Verdict(st.Votes) == distlock.Agreed:
		r.State = "free"
	}
	return r
}

func (r *report) writeJSON(w io.Writer) error {
	valid := *r
	valid.Key, valid.Owner, valid.Token, valid.Error = output.JSONString(r.Key), output.JSONString(r.Owner), output.JSONString(r.Token), output.Printable(r.Error)
	valid.Nodes = slices.Clone(r.Nodes)
	for i := range valid.Nodes {
		n := &valid.Nodes[i]
		n.Node, n.Error = output.JSONString(n.Node), output.Printable(n.Error)
	}
	e := json.NewEncoder(output.JSONWriter{Writer: w})
	e.SetIndent("", "  ")
	return e.Encode(valid)
}

func (r *report) writeText(w io.Writer) error {
	tw := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintf(tw, "key\t%s\n", output.Quote(r.Key))
	fmt.Fprintf(tw, "state\t%s\n", r.State)
	if r.Completed {
		fmt.Fprintln(tw, "completed\tyes: the job runs again after the remaining time")
	}
	if r.Readers > 0 {
		fmt.Fprintf(tw, "readers\t%d\nremaining\t%s\n", r.Readers, lasting(r.RemainingMS))
	} else if r.Locked {
		if r.Owner != "" {
			fmt.Fprintf(tw, "owner\t%s\n", output.Quote(r.Owner))
		}
		fmt.Fprintf(tw, "token\t%s\n", output.Quote(r.Token))
		fmt.Fprintf(tw, "fencing token\t%d\n", r.FencingToken)
		fmt.Fprintf(tw, "remaining\t%s\n", lasting(r.RemainingMS))
	}
	if err := tw.Flush(); err != nil {
		return err
	}
	fmt.Fprintln(tw)
	fmt.Fprintln(tw, "NODE\tSTATE\tREMAINING\tLATENCY")
	for _, n := range r.Nodes {
		remaining := "-"
		if n.State == "held" {
			remaining = lasting(n.RemainingMS)
		}
		fmt.Fprintf(tw, "%s\t%s\t%s\t%.1fms", output.Quote(n.Node), n.State, remaining, n.LatencyMS)
		if n.Error != "" {
			fmt.Fprintf(tw, "\t%s", output.Printable(strings.ReplaceAll(n.Error, "\n", " ")))
		}
		fmt.Fprintln(tw)
	}
	return tw.Flush()
}

// lasting formats a remaining lifetime. A key without expiry was set by another program.
func lasting(ms int64) string {
	if ms <= 0 {
		return "no expiry"
	}
	return (time.Duration(ms) * time.Millisecond).String()
}
