// Package owner defines the values of a lock's key. While the lock is held, it is the owner's
// token: a UUID, or Config.Owner + "/" + a UUID. After a run that succeeded, "/completed" follows.
package owner

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/google/uuid"
)

// MaxLength is how many bytes a name may have. It admits every host name.
const MaxLength = 255

const idLength = 36 // of a UUID with hyphens; package uuid also accepts other forms

// IsPlain reports whether name is printable text without spaces. Notifications end a token at a
// space, and errors show the name as it is.
func IsPlain(name string) bool {
	return utf8.ValidString(name) && !strings.ContainsFunc(name, func(r rune) bool {
		return r == ' ' || !unicode.IsPrint(r)
	})
}

// Token returns the token of one lease of the process that is called name. name may be "".
func Token(name string, id uuid.UUID) string {
	if name == "" {
		return id.String()
	}
	return name + "/" + id.String()
}

const completed = "/completed"

// Completed returns the value of the key after a run that succeeded under token.
func Completed(token string) string { return token + completed }

// IsCompleted reports whether value is one that Completed returned.
func IsCompleted(value string) bool {
	token, ok := strings.CutSuffix(value, completed)
	id := token[strings.LastIndexByte(token, '/')+1:]
	return ok && len(id) == idLength && uuid.Validate(id) == nil
}

// IsLease reports whether value, of a key, can be the token of one owner.
func IsLease(value string) bool { return !IsCompleted(value) }

// IsValue reports whether value is a token, or one that Completed returned.
func IsValue(value string) bool {
	token := strings.TrimSuffix(value, completed)
	return len(token) == idLength && uuid.Validate(token) == nil || Name(value) != ""
}

// Name returns the name in the value of a key, or "" if it has none. The key may be another
// program's.
func Name(value string) string {
	token := strings.TrimSuffix(value, completed)
	i := strings.LastIndexByte(token, '/')
	if i < 0 || i > MaxLength || len(token)-i-1 != idLength || uuid.Validate(token[i+1:]) != nil || !IsPlain(token[:i]) {
		return ""
	}
	return token[:i]
}
