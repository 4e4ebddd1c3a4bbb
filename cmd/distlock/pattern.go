package main

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/urfave/cli/v3"

	"github.com/lilith/distlock/cmd/distlock/internal/output"
	"github.com/lilith/distlock/internal/advice/wording"
)

// wildcard matches the wildcards of KEYS and SCAN, and the most common ones of regular expressions
// and of SQL.
var wildcard = regexp.MustCompile(`\.?\*|[?[]|^\^|%$`)

// warnOfPattern writes a warning if the value of a flag looks like a pattern. Call it only after the
// value has matched nothing, because a key may have these characters.
func warnOfPattern(cmd *cli.Command, flag string) {
	value := cmd.String(flag)
	if !wildcard.MatchString(value) {
		return
	}
	var advice string
	switch prefix := wildcard.Split(strings.TrimPrefix(value, "^"), 2)[0]; {
	case flag == "token":
		advice = "give the whole token, which distlock status shows"
	case prefix == "" || output.Quote(prefix) != prefix:
		advice = "give distlock list the text that the keys begin with, as in --prefix myapp:, or --all for all locks"
	default:
		advice = "to see the locks that begin alike, name the same servers in distlock list --prefix " + wording.ShellQuote(prefix)
	}
	output.Message(cmd.Root().ErrWriter,
		fmt.Sprintf("warning: --%s is text, not a pattern, and no lock matches %s\n%s", flag, output.QuoteAlways(value), advice))
}
