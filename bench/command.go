package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"

	"github.com/urfave/cli/v3"

	"github.com/lilith/distlock/bench/internal/contest"
	"github.com/lilith/distlock/bench/internal/peer"
	"github.com/lilith/distlock/internal/help"
)

// committedDir has the summary, the figures and the results of one complete run. --update writes it.
const committedDir = "report"

// Default directories of the full report, which Git ignores. They differ so that nothing but a
// complete run overwrites the results of a complete run.
const (
	fullDir = "report-full" // of a complete run
	partDir = "report-part" // of a run that leaves something out
)

func init() { help.Install() }

func newCommand() *cli.Command {
	return &cli.Command{
		Name:  "bench",
		Usage: "compare the library with its peers on real redis-server processes",
		UsageText: `Example:
  go -C bench run . --quick --only uncontended,hung

Usage:
  bench [--quick] [--only NAMES] [--contestants REGEXP] [options]
  bench --update [--seed N] [--out DIR]
  bench --list`,
		Description: `It starts redis-servers, measures each lock implementation on them, and writes
REPORT.md with figures, a short SUMMARY.md, and the results as JSON. Ratios are
computed within a round, so they are stable even if the machine's speed changes.
Still, avoid other load. Ctrl-C ends the run and writes the report so far.`,
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "only", Usage: "measure only workloads that match one of `NAMES`, regular expressions separated by commas"},
			&cli.StringFlag{Name: "contestants", Usage: "measure only contestants whose whole name matches `REGEXP`"},
			&cli.BoolFlag{Name: "quick", Usage: "make a short run, to see that it works"},
			&cli.IntFlag{Name: "rounds", Usage: "make `N` rounds; slow workloads make fewer in proportion", DefaultText: fmt.Sprintf("%d, with --quick %d", contest.Full.Rounds, contest.Quick.Rounds)},
			&cli.Uint64Flag{Name: "seed", Usage: "order the turns by seed `N`; 0 chooses one", DefaultText: "random"},
			&cli.StringFlag{Name: "out", Usage: "write to `DIR`", DefaultText: fullDir + "; " + partDir + " if anything is left out"},
			&cli.StringFlag{Name: "cpuprofile", Usage: "write a CPU profile of the clients to `FILE`"},
			&cli.BoolFlag{Name: "update", Usage: "also replace the files in " + committedDir + "/; needs a complete run"},
			&cli.BoolFlag{Name: "list", Usage: "list the workloads, and about how long each takes"},
		},
		Action:          action,
		OnUsageError:    onUsageError,
		ExitErrHandler:  func(context.Context, *cli.Command, error) {}, // execute exits
		HideHelpCommand: true,
	}
}

func action(ctx context.Context, cmd *cli.Command) error {
	if cmd.Args().Present() {
		return usageError("unexpected argument %q; see bench --help", cmd.Args().First())
	}
	b, err := budget(cmd)
	if err != nil {
		return err
	}
	chosen, err := choose(contest.Catalogue(), cmd.String("only"))
	if err != nil {
		return err
	}
	if chosen, err = chooseContestants(chosen, cmd.String("contestants")); err != nil {
		return err
	}
	if cmd.Bool("list") {
		return list(cmd.Root().Writer, chosen, b)
	}
	dir := fullDir
	for _, name := range []string{"quick", "only", "contestants", "rounds", "cpuprofile"} {
		if !cmd.IsSet(name) {
			continue
		}
		if cmd.Bool("update") {
			return usageError("--%s cannot be combined with --update, which needs a complete run", name)
		}
		dir = partDir
	}
	return measure(ctx, cmd, chosen, b, cmp.Or(cmd.String("out"), dir))
}

func budget(cmd *cli.Command) (contest.Budget, error) {
	b := contest.Full
	if cmd.Bool("quick") {
		b = contest.Quick
	}
	if cmd.IsSet("rounds") {
		const most = 1000
		if b.Rounds = cmd.Int("rounds"); b.Rounds < 1 || b.Rounds > most {
			return b, usageError("--rounds is %d: it must be from 1 to %d; use at least 5 for meaningful quartiles", b.Rounds, most)
		}
	}
	if b.Seed = cmd.Uint64("seed"); b.Seed == 0 {
		b.Seed = uint64(rand.Uint32()) + 1
	}
	return b, nil
}

// choose returns the workloads whose names match one of the comma-separated regular expressions.
func choose(all []*contest.Workload, only string) ([]*contest.Workload, error) {
	if only == "" {
		return all, nil
	}
	chosen := make(map[*contest.Workload]bool)
	for _, text := range strings.Split(only, ",") {
		expression, err := regexp.Compile(text)
		if err != nil || text == "" {
			return nil, usageError("--only: %q is not a regular expression; use names from --list, such as hung-1 or ^distinct-5", text)
		}
		found := false
		for _, w := range all {
			if expression.MatchString(w.Name) {
				chosen[w], found = true, true
			}
		}
		if !found {
			return nil, usageError("--only: no workload matches %q; see bench --list", text)
		}
	}
	var kept []*contest.Workload
	for _, w := range all {
		if chosen[w] {
			kept = append(kept, w)
		}
	}
	return kept, nil
}

// chooseContestants removes the contestants whose whole name does not match pattern, and returns
// the workloads that have any left.
func chooseContestants(all []*contest.Workload, pattern string) ([]*contest.Workload, error) {
	if pattern == "" {
		return all, nil
	}
	expression, err := regexp.Compile("^(?:" + pattern + ")$")
	if err != nil {
		return nil, usageError("--contestants: %q is not a regular expression; try 'distlock|redsync'", pattern)
	}
	unwanted := func(c peer.Contestant) bool { return !expression.MatchString(c.Name) }
	var kept []*contest.Workload
	for _, w := range all {
		w.Contestants = slices.DeleteFunc(slices.Clone(w.Contestants), unwanted) // workloads share the slice
		if len(w.Contestants) > 0 {
			kept = append(kept, w)
		}
	}
	if len(kept) == 0 {
		return nil, usageError("--contestants: no contestant matches %q; use names from the report", pattern)
	}
	return kept, nil
}

// A codedError is an error with the program's exit code.
type codedError struct {
	code int
	text string
}

func (e *codedError) Error() string { return e.text }

func usageError(format string, args ...any) error {
	return &codedError{exitUsage, fmt.Sprintf(format, args...)}
}

func onUsageError(_ context.Context, _ *cli.Command, err error, _ bool) error {
	// The parser writes "-quick" instead of "--quick".
	text := strings.NewReplacer("not defined: -", "not defined: --", "for flag -", "for flag --").Replace(err.Error())
	return usageError("%s; see bench --help", text)
}

func codeOf(err error) int {
	var coded *codedError
	if errors.As(err, &coded) {
		return coded.code
	}
	return exitFailed
}
