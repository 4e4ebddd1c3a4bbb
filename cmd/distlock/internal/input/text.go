// Package input undoes what shells, editors and environment files do to the text of flags and
// variables, or says what is wrong with it.
package input

import (
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"
)

// ByteOrderMark is what some editors put at the start of a file.
const ByteOrderMark = "\ufeff"

// QuotationMarks are those of shells, and those that word processors replace them with.
const QuotationMarks = `"'“”‘’`

// IsBlank reports whether r is white space or has no visible form.
func IsBlank(r rune) bool { return unicode.IsSpace(r) || unicode.Is(unicode.Cf, r) }

// Bare returns text without the blank characters and the pairs of quotation marks around it.
func Bare(text string) string {
	for {
		text = strings.TrimFunc(text, IsBlank)
		first, n := utf8.DecodeRuneInString(text)
		last, m := utf8.DecodeLastRuneInString(text[n:])
		if !strings.ContainsRune(QuotationMarks, first) || !strings.ContainsRune(QuotationMarks, last) {
			return text
		}
		text = text[n : len(text)-m]
	}
}

// Oddity names what a name has that is probably not meant to be a part of it, or returns "".
func Oddity(name string) string {
	switch {
	case strings.ContainsAny(name, "\r\n"):
		return "a line end"
	case strings.Contains(name, ByteOrderMark):
		return "a byte order mark"
	case strings.TrimFunc(name, IsBlank) != name:
		return "a space or an invisible character at its start or end"
	case Bare(name) != name:
		return "quotation marks around it"
	case strings.IndexAny(name, QuotationMarks) == 0:
		return "a quotation mark at its start"
	case unexpanded.MatchString(name):
		return "the name of a variable or a command instead of its value"
	case strings.ContainsFunc(name, unicode.IsControl):
		return "a control character"
	case strings.ContainsAny(name, "\u200b\u2060\u00ad"): // other invisible ones belong to some scripts
		return "an invisible character"
	case !utf8.ValidString(name):
		return "bytes that are not UTF-8"
	}
	return ""
}

// unexpanded matches ${name}, $(command) and $NAME, but not a name such as Outer$Inner.
var unexpanded = regexp.MustCompile(`\$\{.+\}|\$\(.+\)|(^|\W|_)\$[A-Z][A-Z\d_]*\b`)
