package output

import (
	"crypto/sha256"
	"fmt"
	"io"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Quote returns text from a user or a server for output on a terminal. It quotes text with
// characters that do not print, and text that looks quoted. Long text is truncated and has a hash,
// so that different texts look different.
func Quote(text string) string { return shorten(text, quoteIfNeeded) }

// QuoteAlways is [Quote] for text inside a sentence, which needs the quotation marks in any case.
func QuoteAlways(text string) string { return shorten(text, strconv.Quote) }

func shorten(text string, quote func(string) string) string {
	const most = 120
	if len(text) <= most {
		return quote(text)
	}
	cut := most - 40
	for cut > most-44 && !utf8.RuneStart(text[cut]) {
		cut--
	}
	return fmt.Sprintf("%s... (%d bytes, SHA-256 %x)", quote(text[:cut]), len(text), sha256.Sum256([]byte(text)))
}

func quoteIfNeeded(text string) string {
	if strings.HasPrefix(text, `"`) || strings.TrimSpace(text) != text || strings.ContainsFunc(text, hidden) || !utf8.ValidString(text) {
		return strconv.Quote(text)
	}
	return text
}

// hidden reports whether the character does not print, and may control a terminal.
func hidden(r rune) bool { return !unicode.IsPrint(r) }

// JSONString returns text as valid UTF-8. If it has other bytes, or looks quoted, it is quoted as in
// Go.
func JSONString(text string) string {
	if utf8.ValidString(text) && !strings.HasPrefix(text, `"`) {
		return text
	}
	return strconv.Quote(text)
}

// A JSONWriter escapes characters in JSON that may control a terminal.
type JSONWriter struct{ io.Writer }

// Write implements [io.Writer].
func (w JSONWriter) Write(p []byte) (int, error) {
	var b strings.Builder
	for _, r := range string(p) {
		switch {
		case r == '\n' || !hidden(r):
			b.WriteRune(r)
		case r > 0xffff: // as a surrogate pair
			r -= 0x10000
			fmt.Fprintf(&b, `\u%04x\u%04x`, 0xd800+r>>10, 0xdc00+r&0x3ff)
		default:
			fmt.Fprintf(&b, `\u%04x`, r)
		}
	}
	_, err := io.WriteString(w.Writer, b.String())
	return len(p), err
}

// Printable escapes characters in a message that may control a terminal, except line breaks.
func Printable(message string) string {
	var b strings.Builder
	for i := 0; i < len(message); {
		r, size := utf8.DecodeRuneInString(message[i:])
		switch {
		case r == utf8.RuneError && size == 1:
			fmt.Fprintf(&b, `\x%02x`, message[i])
		case r != '\n' && hidden(r):
			b.WriteString(strings.Trim(strconv.QuoteRune(r), "'"))
		default:
			b.WriteRune(r)
		}
		i += size
	}
	return b.String()
}

// Count returns n with the singular or the plural of a noun.
func Count(n int, singular, plural string) string {
	if n == 1 {
		return "1 " + singular
	}
	return strconv.Itoa(n) + " " + plural
}
