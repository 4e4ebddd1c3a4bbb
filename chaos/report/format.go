package report

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/lilith/distlock/internal/chaos/phrase"
)

// validUTF8 returns s as valid UTF-8. It writes each invalid byte as \xff, with its value.
func validUTF8(s string) string {
	if utf8.ValidString(s) {
		return s
	}
	var b strings.Builder
	for i, r := range s {
		if r == utf8.RuneError && !strings.HasPrefix(s[i:], string(utf8.RuneError)) {
			fmt.Fprintf(&b, `\x%02x`, s[i])
		} else {
			b.WriteRune(r)
		}
	}
	return b.String()
}

// nodeNumbers matches the numbers of nodes in the text of a fault.
var nodeNumbers = regexp.MustCompile(`\bnodes? \d+(, \d+)*`)

// withNodeNames replaces the numbers of nodes in text by their names.
func (r *Report) withNodeNames(text string) string {
	return nodeNumbers.ReplaceAllStringFunc(text, func(numbers string) string {
		_, list, _ := strings.Cut(numbers, " ")
		var names []string
		for number := range strings.SplitSeq(list, ", ") {
			i, err := strconv.Atoi(number)
			if err != nil || i >= len(r.Nodes) {
				return numbers
			}
			names = append(names, r.Nodes[i])
		}
		return strings.Join(names, ", ")
	})
}

// clients returns the number of clients as text. A client that was restarted has several names,
// such as client-3 and client-3.2, and counts once.
func (r *Report) clients() string {
	first := make(map[string]bool)
	for _, name := range r.Clients {
		base, _, _ := strings.Cut(name, ".")
		first[base] = true
	}
	text := phrase.Plural(len(first), "client")
	if restarts := len(r.Clients) - len(first); restarts > 0 {
		text += " (" + phrase.Plural(restarts, "restart") + ")"
	}
	return text
}
