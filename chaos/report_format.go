package chaos

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

// roundDuration rounds a duration to about three digits.
func roundDuration(d time.Duration) time.Duration {
	for _, unit := range []time.Duration{time.Hour, time.Minute, time.Second, time.Millisecond, time.Microsecond} {
		switch {
		case d >= 100*unit:
			return d.Round(unit)
		case d >= 10*unit:
			return d.Round(unit / 10)
		case d >= unit:
			return d.Round(unit / 100)
		}
	}
	return d
}

// roundTime rounds a time of the history so that events remain distinguishable.
func roundTime(d time.Duration) time.Duration {
	if d < time.Second {
		return d.Round(time.Microsecond)
	}
	return d.Round(time.Millisecond)
}

func plural(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}

func truncate(s string, runes int) string {
	if r := []rune(s); len(r) > runes {
		return string(r[:runes-1]) + "…"
	}
	return s
}

// printable returns s on one line, without characters that control a terminal.
func printable(s string) string {
	return strings.Map(func(c rune) rune {
		switch {
		case c == '\n' || c == '\r' || c == '\t':
			return ' '
		case unicode.IsControl(c), unicode.Is(unicode.Cf, c): // escape sequences and changes of the writing direction
			return unicode.ReplacementChar
		}
		return c
	}, s)
}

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
	text := plural(len(first), "client")
	if restarts := len(r.Clients) - len(first); restarts > 0 {
		text += " with " + plural(restarts, "restart")
	}
	return text
}
