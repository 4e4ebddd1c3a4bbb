// Package completion writes the scripts with which shells complete the commands and flags of distlock.
//
// A script has all names in it, and never starts distlock. The scripts of the flag parser instead run
// the command line with a further argument. After the "--" of run that argument belongs to the other
// program, so the Tab key would take the lock and start the job.
package completion

import (
	"embed"
	"io"
	"regexp"
	"slices"
	"strings"
	"text/template"

	"github.com/urfave/cli/v3"
)

// Shells are the shells that have a script.
var Shells = []string{"bash", "zsh", "fish"}

//go:embed *.tmpl
var templates embed.FS

// A command is a subcommand, as the templates see it.
type command struct {
	Name, Summary string
	Flags         []flag
}

type flag struct {
	Name, Summary         string
	TakesValue, TakesFile bool
}

// Write writes the script for shell, which must be one of [Shells]. It completes the subcommands of root.
func Write(w io.Writer, shell string, root *cli.Command) error {
	script, err := template.ParseFS(templates, shell+".tmpl")
	if err != nil {
		return err
	}
	var commands []command
	for _, sub := range root.VisibleCommands() {
		commands = append(commands, command{sub.Name, summary(sub.Usage), flagsOf(sub)})
	}
	return script.Execute(w, struct {
		Commands []command
		Shells   string
	}{commands, strings.Join(Shells, " ")})
}

func flagsOf(cmd *cli.Command) []flag {
	var flags []flag
	for _, f := range cmd.VisibleFlags() {
		described, ok := f.(cli.DocGenerationFlag)
		if !ok || slices.Contains(f.Names(), "help") { // the templates add --help to every command
			continue
		}
		flags = append(flags, flag{
			Name: f.Names()[0], Summary: summary(described.GetUsage()),
			TakesValue: described.TakesValue(), TakesFile: strings.Contains(described.GetUsage(), "`FILE`"),
		})
	}
	return flags
}

// details matches a condition before the first clause of a usage text, what follows that clause, and
// the marks around a placeholder.
var details = regexp.MustCompile("(?s)^with --[a-z]+: | ?[;:([].*|`")

// summary returns the first clause of usage, in a form that all three shells read between single
// quotation marks. It has no colon and no opening bracket, which would mean something to zsh.
func summary(usage string) string {
	return strings.ReplaceAll(details.ReplaceAllString(usage, ""), "'", `'\''`)
}
