package main

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"

	"github.com/urfave/cli/v3"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/cmd/distlock/internal/connect"
	"github.com/lilith/distlock/cmd/distlock/internal/exit"
	"github.com/lilith/distlock/cmd/distlock/internal/output"
	"github.com/lilith/distlock/internal/advice/reword"
	"github.com/lilith/distlock/internal/assemble"
	"github.com/lilith/distlock/internal/owner"
)

func newList() *cli.Command {
	return &cli.Command{
		Name:        "list",
		Usage:       "show the locks that are held",
		UsageText:   listUsage,
		Description: listDescription,
		Flags: append(
			connect.ServerFlags(),
			&cli.StringFlag{Name: "prefix", OnlyOnce: true, Usage: "list the keys with this `PREFIX` (text, not a pattern)"},
			&cli.BoolFlag{Name: "all", Usage: "list all locks, whatever their prefix"},
			&cli.BoolFlag{Name: "json", Usage: "write a JSON array, with durations in milliseconds"},
		),
		Action: list,
	}
}

func list(ctx context.Context, cmd *cli.Command) error {
	t, err := connect.Parse(cmd)
	if err != nil {
		return err
	}
	prefix := cmd.String("prefix")
	switch all := cmd.Bool("all"); {
	case all && cmd.IsSet("prefix"):
		return exit.Usagef("--prefix and --all exclude each other: give one of them")
	case !all && prefix == "": // An unset variable must not widen the list to the locks of other programs.
		return exit.Usagef("--prefix is missing: give the text that the keys begin with, as in --prefix myapp:, or give --all")
	}
	conn, err := openWithoutLease(t)
	if err != nil {
		return err
	}
	defer conn.Close()
	var entries []distlock.Entry
	if prefix == "" {
		entries, err = listAll(ctx, conn, cmd.Root().ErrWriter)
	} else {
		entries, err = conn.List(ctx, prefix)
	}
	if err != nil {
		return exit.FromLock(reword.Error(err, output.GlossaryOf(cmd)))
	}
	if len(entries) == 0 {
		warnOfPattern(cmd, "prefix")
	}
	if cmd.Bool("json") {
		return writeListJSON(cmd.Root().Writer, entries)
	}
	if stderr := cmd.Root().ErrWriter; output.IsTerminal(stderr) {
		defer output.Message(stderr, "locks of other libraries are not listed; distlock status shows one by its key")
	}
	return writeListText(cmd.Root().Writer, entries)
}

// listAll returns the locks with any key. Without a prefix to set them apart from the programs' data, it
// goes by the marks in their tokens. It tells stderr of the keys that may be either.
func listAll(ctx context.Context, conn *connect.Conn, stderr io.Writer) (locks []distlock.Entry, err error) {
	entries, err := assemble.ListAll(ctx, conn.Locker)
	if err != nil {
		return nil, err
	}
	var unclear []string
	for _, e := range entries {
		switch {
		case e.Readers > 0, len(e.Permits) > 0: // Only distlock writes such keys.
			locks = append(locks, e)
		case !owner.HasMark(e.Token):
		case owner.IsBare(e.Token):
			unclear = append(unclear, e.Key)
		default:
			locks = append(locks, e)
		}
	}
	if len(unclear) > 0 {
		output.Message(stderr, fmt.Sprintf("left out %s with a UUID alone, such as %s\n"+
			"such a key is data, or a lock with neither a holder's name nor a fencing token; --prefix shows it",
			output.Count(len(unclear), "key", "keys"), output.QuoteAlways(unclear[0])))
	}
	return locks, nil
}

// writeListJSON writes for each lock the fields that status has for it, with the same values.
func writeListJSON(w io.Writer, entries []distlock.Entry) error {
	type lock struct {
		lockReport
		HeldPermits []int `json:"held_permits,omitempty"` // "permits" has objects in status, and omits permit 0
	}
	locks := make([]lock, len(entries))
	for i, e := range entries {
		locks[i] = lock{newLockReport(e.Key, e.Status).forJSON(), e.Permits}
	}
	return writeJSON(w, locks)
}

func writeListText(w io.Writer, entries []distlock.Entry) error {
	buffered := bufio.NewWriter(w) // a tabwriter writes each cell and each gap by itself
	tw := tabwriter.NewWriter(buffered, 0, 0, 2, ' ', 0)
	heading := "KEY\tSTATE\tOWNER\tREMAINING"
	hasPermits := slices.ContainsFunc(entries, func(e distlock.Entry) bool { return len(e.Permits) > 0 })
	if hasPermits {
		heading += "\tPERMITS"
	}
	fmt.Fprintln(tw, heading)
	for _, e := range entries {
		state, holder := "held", cmp.Or(output.Quote(e.Owner), "-")
		switch {
		case e.Completed:
			state = "completed"
		case e.Readers > 0:
			state, holder = "shared", output.Count(e.Readers, "reader", "readers")
		}
		fmt.Fprintf(tw, "%s\t%s\t%s\t%s", output.Quote(e.Key), state, holder, lasting(millis(e.Remaining)))
		if hasPermits {
			fmt.Fprintf(tw, "\t%s", cmp.Or(permitsText(e.Permits), "-"))
		}
		fmt.Fprintln(tw)
	}
	if err := tw.Flush(); err != nil {
		return err
	}
	return buffered.Flush()
}

// permitsText lists the first few permits, and counts the others.
func permitsText(permits []int) string {
	const most = 8
	var numbers []string
	for _, permit := range permits[:min(len(permits), most)] {
		numbers = append(numbers, strconv.Itoa(permit))
	}
	text := strings.Join(numbers, ",")
	if len(permits) > most {
		text += fmt.Sprintf(" and %d more", len(permits)-most)
	}
	return text
}
