package transport

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// arguments are the words of a transcript's command that have not been read yet.
type arguments struct {
	t     *testing.T
	words []string
}

func (a *arguments) next() string {
	require.NotEmpty(a.t, a.words, "a word is missing")
	word := a.words[0]
	a.words = a.words[1:]
	return word
}

// take removes the word that begins with prefix, and returns the rest of it.
func (a *arguments) take(prefix string) (rest string, found bool) {
	for i, word := range a.words {
		if rest, found = strings.CutPrefix(word, prefix); found {
			a.words = slices.Delete(a.words, i, i+1)
			return rest, true
		}
	}
	return "", false
}

func (a *arguments) has(word string) bool {
	rest, found := a.take(word)
	require.Empty(a.t, rest)
	return found
}

func (a *arguments) count() int            { return parse(a.t, strconv.Atoi, a.next()) }
func (a *arguments) length() time.Duration { return parse(a.t, time.ParseDuration, a.next()) }

func (a *arguments) number(key string, otherwise int) int {
	if text, found := a.take(key + "="); found {
		return parse(a.t, strconv.Atoi, text)
	}
	return otherwise
}

func (a *arguments) duration(key string, otherwise time.Duration) time.Duration {
	if text, found := a.take(key + "="); found {
		return parse(a.t, time.ParseDuration, text)
	}
	return otherwise
}

func parse[T any](t *testing.T, parser func(string) (T, error), text string) T {
	value, err := parser(text)
	require.NoError(t, err)
	return value
}
