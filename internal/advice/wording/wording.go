// Package wording lets one message serve two readers. A Go programmer sets Config.TTL and calls
// redis.NewClusterClient; the operator of the command gives --ttl and --cluster.
//
// A message has such parts as arguments of the type [Term], and a [Glossary] has a reader's words for
// them. Other arguments, such as keys and the answers of servers, are never changed.
//
// Errors keep their [Message], and whoever shows them supplies the Glossary: see package reword.
// Locker.Check and chaos.Run return plain strings, so they get the Glossary beforehand: in
// diagnose.Options, and in the [Reader] of chaos.Options.
package wording

import (
	"fmt"
	"slices"
)

// A Glossary has a reader's words for terms. A term that it lacks keeps the words for Go programs,
// so the nil Glossary is theirs.
type Glossary map[Term]string

// Sprintf is [fmt.Sprintf] with g's words for the arguments that are terms.
func (g Glossary) Sprintf(format string, args ...any) string {
	return Messagef(format, args...).In(g)
}

// A Reader keeps a Glossary in a public struct that embeds it, such as chaos.Options, and adds no public name to that.
type Reader struct{ words Glossary }

func (r *Reader) reader() *Reader { return r }

// SetGlossary sets the Glossary of a struct that embeds a [Reader].
func SetGlossary(in interface{ reader() *Reader }, g Glossary) { in.reader().words = g }

// Of returns the Glossary of r, or nil.
func Of(r Reader) Glossary { return r.words }

// A Message is a text that is formatted once its reader is known. The zero Message is empty.
type Message struct {
	format string
	args   []any
}

// Messagef returns a Message with a format of package fmt. An argument may be a [Term] or a Message.
func Messagef(format string, args ...any) Message {
	if false {
		_ = fmt.Sprintf(format, args...) // lets go vet check the callers
	}
	return Message{format, args}
}

// IsZero reports whether m is empty.
func (m Message) IsZero() bool { return m.format == "" }

// In returns m in the words of g.
func (m Message) In(g Glossary) string {
	args := slices.Clone(m.args)
	for i, arg := range args {
		switch arg := arg.(type) {
		case Term:
			if words, ok := g[arg]; ok {
				args[i] = words
			}
		case Message:
			args[i] = arg.In(g)
		}
	}
	return fmt.Sprintf(m.format, args...)
}

// String returns m in the words for Go programs.
func (m Message) String() string { return m.In(nil) }

// An Error is an error about a setting.
type Error struct {
	Kind    error // the sentinel that it matches, and that its text begins with; may be nil
	Message Message
}

// Errorf returns an [Error].
func Errorf(kind error, format string, args ...any) error {
	return &Error{kind, Messagef(format, args...)}
}

func (e *Error) Error() string {
	if e.Kind == nil {
		return e.Message.String()
	}
	return e.Kind.Error() + ": " + e.Message.String()
}

// Unwrap returns e.Kind.
func (e *Error) Unwrap() error { return e.Kind }
