package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v3"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/cmd/distlock/internal/connect"
	"github.com/lilith/distlock/cmd/distlock/internal/exit"
	"github.com/lilith/distlock/cmd/distlock/internal/input"
	"github.com/lilith/distlock/cmd/distlock/internal/output"
	"github.com/lilith/distlock/internal/advice/finding"
	"github.com/lilith/distlock/internal/advice/wording"
)

func newCheck() *cli.Command {
	const keyUsage = "check for the `KEY` of a distlock run instead of a prefix; " +
		"with --failover-guard, start the guard that the run uses"
	return &cli.Command{
		Name:        "check",
		Usage:       "find server settings that make locks unsafe",
		UsageText:   checkUsage,
		Description: checkDescription,
		Flags: append(
			connect.ServerFlags(),
			&cli.StringFlag{Name: "prefix", OnlyOnce: true, Usage: "the `PREFIX` of your keys, for the trial lock"},
			&cli.StringFlag{Name: "key", OnlyOnce: true, Usage: keyUsage},
			&cli.DurationFlag{Name: "ttl", Value: 30 * time.Second, DefaultText: "30s", Usage: "your longest TTL is `TIME`"},
			&cli.DurationFlag{
				Category: connect.Faults, Name: "restart-guard", DefaultText: "off",
				Usage: "the `TIME` of your RestartGuard, for which your locks ignore a restarted server",
			},
			&cli.DurationFlag{
				Category: connect.Faults, Name: "failover-guard", DefaultText: "off",
				Usage: "the `TIME` of your FailoverGuard, for which your locks stop after a failover",
			},
			connect.NoRecoveryFlag(connect.Faults),
			connect.NoFencingFlag(""),
			&cli.BoolFlag{Name: "features", Usage: "also try each feature, and print a table of what works"},
			&cli.BoolFlag{Name: "strict", Usage: "also exit with 1 if something is risky; use this in CI"},
			&cli.StringSliceFlag{Name: "accept", Usage: "do not fail for the risk with this `ID`; repeat the flag for several risks"},
			&cli.BoolFlag{Name: "json", Usage: "write JSON"},
		),
		Action: check,
	}
}

func check(ctx context.Context, cmd *cli.Command) error {
	t, err := connect.Parse(cmd)
	if err != nil {
		return err
	}
	if cmd.IsSet("prefix") && cmd.IsSet("key") {
		return exit.Usagef("give only --prefix, for the locks of a program, or only --key, for those of distlock run")
	}
	accepted, err := acceptedRisks(cmd.StringSlice("accept"), cmd.Root().ErrWriter)
	if err != nil {
		return err
	}
	readCheckedConfig(cmd, t)
	examine := checkSettings
	if cmd.Bool("features") {
		examine = checkFeatures
	}
	findings, err := examine(ctx, cmd, t, accepted)
	if err != nil {
		return err
	}
	failsFrom := distlock.Unsafe
	if cmd.Bool("strict") {
		failsFrom = distlock.Risky
	}
	if slices.ContainsFunc(findings, func(f distlock.Finding) bool { return f.Severity <= failsFrom && !accepted[f.ID] }) {
		return &exit.Error{Code: exit.False}
	}
	if slices.ContainsFunc(findings, func(f distlock.Finding) bool { return stopsLocks(f, t.IsQuorum()) && !accepted[f.ID] }) {
		return &exit.Error{Code: exit.Unavailable}
	}
	return nil
}

// stopsLocks reports whether f is a risky finding about a trial lock that has failed. On a quorum, only the failure of a
// majority counts. A pause is no failure: the trial lock bypasses it, in order to find what else is wrong.
func stopsLocks(f distlock.Finding, isQuorum bool) bool {
	switch f.ID {
	case finding.ServerUnreachable.ID, finding.ServerFails.ID, finding.NoConfirmation.ID, finding.LockVanishes.ID:
		return !isQuorum
	default:
		return f.ID == finding.NoMajority.ID
	}
}

// readCheckedConfig completes t.Config from the flags.
func readCheckedConfig(cmd *cli.Command, t *connect.Target) {
	t.Config.KeyPrefix = cmp.Or(cmd.String("prefix"), t.Key)
	if strings.HasSuffix(t.Config.KeyPrefix, "*") { // as in an ACL rule
		output.Message(cmd.Root().ErrWriter, "warning: --prefix is text, not a pattern: leave out the * unless your keys have one")
	}
	t.Config.NoFencing, t.Config.NoRecovery = cmd.Bool("no-fencing"), cmd.Bool("no-recovery")
	t.Config.TTL, t.Config.RestartGuard = cmd.Duration("ttl"), cmd.Duration("restart-guard")
	if t.Config.FailoverGuard = cmd.Duration("failover-guard"); t.Config.FailoverGuard > 0 && !cmd.IsSet("ttl") {
		t.Config.TTL = min(t.Config.TTL, t.Config.FailoverGuard) // No Locker with this guard has a longer one.
	}
	if t.Config.FailoverGuard > 0 && cmd.IsSet("key") && !strings.HasSuffix(t.Key, ":") {
		t.Config.KeyPrefix = t.UsualPrefix() // Start the guard that run uses for this key.
	}
}

// checkSettings writes the findings for t, and returns them.
func checkSettings(
	ctx context.Context, cmd *cli.Command, t *connect.Target, accepted map[string]bool,
) ([]distlock.Finding, error) {
	findings, err := findProblems(ctx, t, nil)
	switch {
	case err != nil:
		return nil, err
	case cmd.Bool("json"):
		return findings, writeCheckJSON(cmd.Root().Writer, entriesOf(findings, accepted))
	}
	return findings, writeFindings(cmd.Root().Writer, findings, accepted)
}

// findProblems runs Check. onProgress may be nil.
func findProblems(ctx context.Context, t *connect.Target, onProgress func()) ([]distlock.Finding, error) {
	conn, err := t.Open()
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	findings, err := conn.Check(ctx, checkGlossary(), onProgress)
	return findings, exit.FromLock(err)
}

func checkGlossary() wording.Glossary {
	words := output.Glossary()
	words[wording.KeyPrefix] = "--prefix"
	return words
}

// acceptedRisks returns the set of those values of --accept that name a risky kind of finding. It warns of the others.
func acceptedRisks(ids []string, stderr io.Writer) (map[string]bool, error) {
	kinds, accepted := finding.Kinds(), make(map[string]bool)
	for _, id := range ids {
		id = input.Bare(id)
		i := slices.IndexFunc(kinds, func(k finding.Kind) bool { return k.ID == id })
		if i < 0 {
			return nil, unknownID(id)
		}
		switch kinds[i].Severity {
		case distlock.Unsafe:
			output.Message(stderr, "warning: --accept "+id+" has no effect: that finding is unsafe, and only a risky one can be accepted")
		case distlock.Advice:
			output.Message(stderr, "warning: --accept "+id+" has no effect: that finding is advice, which never fails the check")
		default:
			accepted[id] = true
		}
	}
	return accepted, nil
}

// unknownID repeats the value only if it has the form of ids, because a misplaced URL may have a password.
func unknownID(id string) error {
	what := "a value of --accept"
	if regexp.MustCompile(`^[\w, \[\]-]{0,80}$`).MatchString(id) {
		what = fmt.Sprintf("--accept %q", id)
	}
	return exit.Usagef("%s is not the id of a finding: give one id for each --accept, "+
		"as check prints it between brackets, such as %s", what, finding.NoPersistence.ID)
}

func writeFindings(w io.Writer, findings []distlock.Finding, accepted map[string]bool) error {
	if len(findings) == 0 {
		_, err := fmt.Fprintln(w, "sound: nothing to change")
		return err
	}
	for _, f := range mergeServers(findings) {
		problem := f.Problem + wording.Tag(f.ID)
		if f.Node != "" {
			problem = f.Server + ": " + problem
		}
		if accepted[f.ID] {
			problem, f.Remedy = problem+" (accepted)", ""
		}
		label := fmt.Sprintf("%-8s", f.Severity)
		lines := []string{label + problem}
		for _, step := range wording.Steps(f.Remedy) {
			lines = append(lines, "        "+step)
		}
		if output.IsTerminal(w) { // in a pipe or a log, no sentence is broken
			lines = wording.FillFinding(label, problem, f.Remedy)
		}
		if _, err := fmt.Fprintln(w, output.Printable(strings.Join(lines, "\n"))); err != nil {
			return err
		}
	}
	return nil
}

// mergeServers makes one finding of those that differ only in their server, as on a quorum whose nodes have the same settings.
func mergeServers(findings []distlock.Finding) (merged []distlock.Finding) {
	for _, f := range findings {
		isSame := func(m distlock.Finding) bool {
			return m.Node != "" && f.Node != "" && m.ID == f.ID && m.Problem == f.Problem && m.Remedy == f.Remedy
		}
		if i := slices.IndexFunc(merged, isSame); i >= 0 {
			merged[i].Server += ", " + f.Server
		} else {
			merged = append(merged, f)
		}
	}
	return merged
}

// A findingEntry is a finding in JSON. The names are stable.
type findingEntry struct {
	ID       string            `json:"id"`
	Severity distlock.Severity `json:"severity"`
	Node     string            `json:"node"` // "" if it concerns all
	Problem  string            `json:"problem"`
	Remedy   string            `json:"remedy"`
	Server   string            `json:"server,omitempty"` // if Node is no address
	Accepted bool              `json:"accepted"`
}

func entriesOf(findings []distlock.Finding, accepted map[string]bool) []findingEntry {
	list := make([]findingEntry, 0, len(findings))
	for _, f := range findings {
		if f.Server == f.Node {
			f.Server = ""
		}
		list = append(list, findingEntry{f.ID, f.Severity, f.Node, f.Problem, f.Remedy, f.Server, accepted[f.ID]})
	}
	return list
}

func writeCheckJSON[T []findingEntry | featuresReport](w io.Writer, report T) error {
	e := json.NewEncoder(output.JSONWriter{Writer: w})
	e.SetIndent("", "  ")
	e.SetEscapeHTML(false)
	return e.Encode(report)
}
