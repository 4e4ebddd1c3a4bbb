// Package help writes the --help of the project's commands, for a terminal of 80 columns.
//
// A page has these parts of a [cli.Command], the most needed one first:
//
//	Usage        the title
//	UsageText    an example, then the synopsis, with their headings
//	Commands     the subcommands
//	Flags        grouped by Category, in the order of their first flags
//	Description  details and exit codes
//	Flags        those of the Category [ForMaintainers]
//
// UsageText and Description are written as they are, so their authors keep them within [Width].
package help

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/urfave/cli/v3"

	"github.com/lilith/distlock/internal/advice/wording"
)

// Width is the most columns that a line may have.
const Width = wording.Width

// ForMaintainers is the Category of the flags that only those need who work on the library.
const ForMaintainers = "For maintainers of the library"

// Install replaces the flag parser's help for all commands of the program.
func Install() {
	cli.HelpPrinter = func(w io.Writer, _ string, cmd any) {
		_, _ = io.WriteString(w, page(cmd.(*cli.Command)))
	}
}

func page(cmd *cli.Command) string {
	parts := []string{Wrap(cmd.FullName()+": ", cmd.Usage), cmd.UsageText}
	var last []string
	if cmd.Description != "" {
		last = append(last, cmd.Description)
	}
	for _, g := range groups(cmd) {
		text := g.heading + ":\n" + strings.Join(g.entries, "\n")
		if g.heading == ForMaintainers {
			last = append(last, text)
		} else {
			parts = append(parts, text)
		}
	}
	return strings.Join(append(parts, last...), "\n\n") + "\n"
}

// A group is a list of subcommands or of flags.
type group struct {
	heading string
	entries []string
}

func groups(cmd *cli.Command) []group {
	var all []group
	add := func(heading, name, text string) {
		i := slices.IndexFunc(all, func(g group) bool { return g.heading == heading })
		if i < 0 {
			i, all = len(all), append(all, group{heading: heading})
		}
		all[i].entries = append(all[i].entries, Wrap(fmt.Sprintf("  %-20s  ", name), text))
	}
	for _, sub := range cmd.VisibleCommands() {
		add("Commands", sub.Name, sub.Usage)
	}
	for _, f := range cmd.VisibleFlags() {
		if f.Names()[0] != "help" { // the reader has just used it
			name, text := describe(f)
			add(cmp.Or(f.(cli.CategorizableFlag).GetCategory(), "Options"), name, text)
		}
	}
	return all
}

// describe returns the name of a flag with that of its value, and its text. The value's name is the
// word between backquotes in the text. The text ends with the flag's DefaultText and its aliases.
func describe(f cli.Flag) (name, text string) {
	doc := f.(cli.DocGenerationFlag)
	name, text = "--"+f.Names()[0], doc.GetUsage()
	if parts := strings.Split(text, "`"); len(parts) > 1 {
		name, text = name+" "+parts[1], strings.Join(parts, "")
	}
	if value := doc.GetDefaultText(); value != "" {
		text += " (default: " + value + ")"
	}
	for _, alias := range f.Names()[1:] {
		text += "; also " + strings.Repeat("-", min(len(alias), 2)) + alias
	}
	return name, text
}

// Wrap returns head and the words of text in lines of at most [Width] columns. Further lines are
// indented to the end of head.
func Wrap(head, text string) string {
	return strings.Join(wording.Fill(head, strings.Repeat(" ", len(head)), strings.Join(strings.Fields(text), " ")), "\n")
}
