// Package output prepares what distlock writes for terminals and for programs: its messages, and
// text that comes from users and servers.
package output

import (
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"

	"github.com/lilith/distlock/internal/transport"
)

// credentials matches the part of a URL between the scheme and the host. It ends at the last "@",
// because users forget to encode characters of a password.
var credentials = regexp.MustCompile(`(?s)://.*@`)

// passwordOption matches the rest of a line after an option such as "password=", unless a space or the "..." of advice follows.
var passwordOption = regexp.MustCompile(`(` + transport.PasswordOption + `)\.{0,2}[^\s.].*`)

// exampleLogin is the login of the URLs in advice.
const exampleLogin = "://:password@"

// withoutCredentials masks each passwordOption, and the logins of URLs except for exampleLogin.
func withoutCredentials(text string) string {
	parts := strings.Split(passwordOption.ReplaceAllString(text, "$1***"), exampleLogin)
	for i, part := range parts {
		parts[i] = credentials.ReplaceAllString(part, "://***@")
	}
	return strings.Join(parts, exampleLogin)
}

// Message writes a message of distlock, with a prefix on each line. Messages do not quote
// URLs. As a precaution, credentials are removed.
func Message(w io.Writer, text string) {
	if text == "" {
		return
	}
	text = strings.TrimPrefix(withoutCredentials(text), "distlock: ")
	text = Printable(strings.ReplaceAll(text, "\t", "  "))
	_, _ = fmt.Fprintf(w, "distlock: %s\n", strings.ReplaceAll(text, "\n", "\ndistlock: "))
}

// IsTerminal reports whether w is a terminal, or another character device such as /dev/null.
func IsTerminal(w io.Writer) bool {
	file, ok := w.(*os.File)
	if !ok {
		return false
	}
	info, err := file.Stat()
	return err == nil && info.Mode()&os.ModeCharDevice != 0
}

// InBackground returns a function that writes messages in order, but never blocks. w may be a full pipe,
// and signals, renewals and the release must be on time anyway. flush waits for the messages so far, and
// later ones are dropped.
func InBackground(w io.Writer) (say func(text string), flush func()) {
	messages, flushing, done := make(chan string, 64), make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		for {
			select {
			case text := <-messages:
				Message(w, text)
			case <-flushing:
				for len(messages) > 0 {
					Message(w, <-messages)
				}
				return
			}
		}
	}()
	say = func(text string) {
		select {
		case messages <- text:
		default: // nobody reads w
		}
	}
	return say, func() {
		close(flushing)
		<-done
	}
}
