// Package output prepares what distlock writes for terminals and for programs: its messages, and
// text that comes from users and servers.
package output

import (
	"fmt"
	"io"
	"regexp"
	"strings"
)

// credentials matches the part of a URL between the scheme and the host. It ends at the last "@",
// because users forget to encode characters of a password.
var credentials = regexp.MustCompile(`(?s)://.*@`)

// Message writes a message of distlock, with a prefix on each line. Messages do not quote
// URLs. As a precaution, credentials are removed.
func Message(w io.Writer, text string) {
	if text == "" {
		return
	}
	text = strings.TrimPrefix(credentials.ReplaceAllString(text, "://***@"), "distlock: ")
	text = Printable(strings.ReplaceAll(text, "\t", "  "))
	_, _ = fmt.Fprintf(w, "distlock: %s\n", strings.ReplaceAll(text, "\n", "\ndistlock: "))
}
