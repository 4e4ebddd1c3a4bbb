// Package owner defines the values of a lock's key. While the lock is held, it is the owner's
// token: a UUID, or Config.Owner + "/" + a UUID. After a run that succeeded, "/completed" follows.
// The token of a reader ends in "/shared", and that of a wait for a turn in "/waiting".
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

// The second group of a token's UUID says whether its holder notifies waiters of its release. Nothing else
// tells a token from the plain UUID of another library. The marks are hints, on which no exclusion depends.
//
// The fencing counter could not tell that instead, because it outlives its holder, and NoFencing
// has none.
const (
	notifyMark = "-d15c-"
	silentMark = "-d15b-"
)

// NewID returns the UUID of a new token. Beside its mark, 106 bits are random.
func NewID(notifies bool) uuid.UUID {
	id := uuid.New()
	if id == MarkFenced(id) { // by chance
		id[7]++
	}
	id[4], id[5] = 0xd1, 0x5b
	if notifies {
		id[5] = 0x5c
	}
	return id
}

// MarkFenced returns id with 4fe7 as its third group, which takes 12 random bits. The mark says that the grant of this token
// has raised the fencing counter. Only such a key can be dated by the counter, so restore.lua replaces no other.
func MarkFenced(id uuid.UUID) uuid.UUID {
	id[6], id[7] = 0x4f, 0xe7
	return id
}

// IsFenced reports whether value, of a key, is a token with the mark of MarkFenced.
func IsFenced(value string) bool {
	id := value[strings.LastIndexByte(value, '/')+1:]
	return len(id) == idLength && id[13:19] == "-4fe7-"
}

// Notifies reports whether waiters will be notified when value stops keeping them out.
func Notifies(value string) bool {
	return value == WaitingWriter || strings.Contains(value, notifyMark)
}

// Token returns the token of one lease of the process that is called name. name may be "".
func Token(name string, id uuid.UUID) string {
	if name == "" {
		return id.String()
	}
	return name + "/" + id.String()
}

const (
	completed = "/completed"
	shared    = "/shared"
	waiting   = "/waiting"
)

// What a Store reports as the owner of a key that no single token holds. A token has no spaces.
const (
	Readers       = "distlock readers" // or a reservation for them
	WaitingWriter = "distlock waiting writer"
	Waiters       = "distlock waiters" // the lock is free, and left to processes that have waited longer
)

// Shared returns the token of a reader.
func Shared(token string) string { return token + shared }

// IsShared reports whether token is one that Shared returned.
func IsShared(token string) bool { return isMarked(token, shared) }

// Waiting returns the token of a wait.
func Waiting(id uuid.UUID) string { return id.String() + waiting }

// IsWaiting reports whether token is one that Waiting returned.
func IsWaiting(token string) bool { return isMarked(token, waiting) }

// OfValue returns the owner that a Store reports for a token that it has found in a key.
func OfValue(token string) string {
	if IsShared(token) || isMarked(token, waiting) {
		return Readers
	}
	return token
}

// Completed returns the value of the key after a run that succeeded under token.
func Completed(token string) string { return token + completed }

// IsCompleted reports whether value is one that Completed returned.
func IsCompleted(value string) bool { return isMarked(value, completed) }

// WithoutCompletion returns the token of value if Completed has returned it, and otherwise value itself.
func WithoutCompletion(value string) string {
	if IsCompleted(value) {
		return strings.TrimSuffix(value, completed)
	}
	return value
}

// isMarked reports whether value is a token followed by mark.
func isMarked(value, mark string) bool {
	token, ok := strings.CutSuffix(value, mark)
	id := token[strings.LastIndexByte(token, '/')+1:]
	return ok && len(id) == idLength && uuid.Validate(id) == nil
}

// IsLease reports whether value, of a key, can be the token of an exclusive lease.
func IsLease(value string) bool { return !IsCompleted(value) && OfValue(value) != Readers }

// IsValue reports whether value is a token, or one that Completed returned.
func IsValue(value string) bool {
	token := strings.TrimSuffix(value, completed)
	return len(token) == idLength && uuid.Validate(token) == nil || Name(value) != ""
}

// IsForeign reports whether value, which a Store has reported as the owner of a key, is another program's. That includes
// "", which stands for a key of another type, and a UUID that has neither a name nor a mark.
func IsForeign(value string) bool {
	switch {
	case value == Readers, value == WaitingWriter, value == Waiters, IsCompleted(value), Name(value) != "":
		return false
	}
	hasMark := strings.Contains(value, notifyMark) || strings.Contains(value, silentMark)
	return !hasMark || !IsValue(value)
}

// HasMark reports whether value is a token, or one that Completed returned, whose UUID has a mark
// of NewID. One in 32,768 random UUIDs has such a mark too.
func HasMark(value string) bool {
	id := idOf(value)
	return strings.Contains(id, notifyMark) || strings.Contains(id, silentMark)
}

// IsBare reports whether value is a UUID alone, without the mark of MarkFenced. That is the token of
// a process that has neither a name nor fencing tokens, but also what many programs store as data.
func IsBare(value string) bool {
	id, err := uuid.Parse(value)
	return len(value) == idLength && err == nil && id != MarkFenced(id)
}

// idOf returns the UUID in value, or "" if IsValue does not accept value.
func idOf(value string) string {
	if !IsValue(value) {
		return ""
	}
	token := strings.TrimSuffix(value, completed)
	return token[len(token)-idLength:]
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
