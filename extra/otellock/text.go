package otellock

import (
	"fmt"
	"strings"
	"unicode/utf8"
)

// The number of bytes that are kept of a key and of an error text.
const (
	maxKeyBytes    = 512
	maxStatusBytes = 4096
)

// sanitize keeps at most limit bytes of s, and escapes those that are not valid UTF-8. Every string
// that is not a constant needs it: one invalid or huge string makes OTLP drop the whole batch.
//
// It cuts out the middle, because keys often differ at the end, and errors end with their cause.
func sanitize(s string, limit int) string {
	if len(s) > limit {
		head, tail := limit/2, len(s)-limit/2
		for range utf8.UTFMax - 1 { // binary data may have no rune boundary
			if !utf8.RuneStart(s[head]) {
				head--
			}
			if !utf8.RuneStart(s[tail]) {
				tail++
			}
		}
		s = s[:head] + "…" + s[tail:]
	}
	if utf8.ValidString(s) {
		return s
	}
	var b strings.Builder
	for s != "" {
		r, size := utf8.DecodeRuneInString(s)
		if r == utf8.RuneError && size == 1 {
			fmt.Fprintf(&b, `\x%02x`, s[0])
		} else {
			b.WriteRune(r)
		}
		s = s[size:]
	}
	return b.String()
}
