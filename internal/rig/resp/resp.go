// Package resp parses the Redis protocol, RESP2 and RESP3, for the proxies, mocks and simulated
// servers of tests. The library leaves the protocol to go-redis.
package resp

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"strconv"
	"strings"
)

// An Error is an error reply.
type Error string

func (e Error) Error() string { return string(e) }

// RedisError implements redis.Error.
func (Error) RedisError() {}

// Parse returns the first value in b and its length in bytes. The length is 0 if the value is
// incomplete, and -1 if b is not valid.
//
// A value is nil, an int64, an Error, a []any with the elements of an aggregate, or else a string.
// The keys and values of a map alternate.
func Parse(b []byte) (value any, length int) {
	if len(b) == 0 {
		return nil, 0
	}
	kind := b[0]
	if !bytes.ContainsRune([]byte("+-:_#,($=!*~>%|"), rune(kind)) {
		return nil, -1
	}
	length = bytes.IndexByte(b, '\n') + 1
	if length == 0 {
		return nil, 0
	}
	line := string(bytes.TrimRight(b[1:length], "\r\n"))
	switch kind {
	case '+', '#', ',', '(':
		return line, length
	case '-':
		return Error(line), length
	case '_':
		return nil, length
	}
	n, err := strconv.ParseInt(line, 10, 64)
	switch {
	case err != nil: // also streamed values, which no server sends
		return nil, -1
	case kind == ':':
		return n, length
	case n < 0: // the null of RESP2
		return nil, length
	}
	switch kind {
	case '$', '=', '!':
		return parseBulk(b, length, n)
	case '%':
		n *= 2
	case '|': // attributes, and then the value that they belong to
		n = 2*n + 1
	}
	return parseElements(b, length, n)
}

// parseBulk parses a string of size bytes that begins at b[start].
func parseBulk(b []byte, start int, size int64) (any, int) {
	if int64(len(b)-start-len("\r\n")) < size {
		return nil, 0
	}
	end := start + int(size)
	if b[0] == '!' {
		return Error(b[start:end]), end + len("\r\n")
	}
	return string(b[start:end]), end + len("\r\n")
}

// parseElements parses count values that begin at b[start].
func parseElements(b []byte, start int, count int64) (any, int) {
	elements := []any{}
	for range count {
		element, length := Parse(b[start:])
		if length <= 0 {
			return nil, length
		}
		elements, start = append(elements, element), start+length
	}
	return elements, start
}

// ParseRequest is Parse for a request: an array of strings, or an inline command.
func ParseRequest(b []byte) (words []string, length int) {
	if len(b) > 0 && b[0] != '*' {
		length = bytes.IndexByte(b, '\n') + 1
		return strings.Fields(string(b[:length])), length
	}
	value, length := Parse(b)
	elements, _ := value.([]any)
	for _, element := range elements {
		word, _ := element.(string)
		words = append(words, word)
	}
	return words, length
}

// NewScanner returns a scanner whose tokens are the unparsed values in r.
func NewScanner(r io.Reader) *bufio.Scanner {
	s := bufio.NewScanner(r)
	s.Buffer(nil, math.MaxInt)
	s.Split(func(b []byte, _ bool) (int, []byte, error) {
		switch _, length := Parse(b); length {
		case 0:
			return 0, nil, nil
		case -1:
			return 0, nil, errors.New("not the Redis protocol")
		default:
			return length, b[:length], nil
		}
	})
	return s
}

// Array returns an array of strings in the Redis protocol.
func Array(words ...string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "*%d\r\n", len(words))
	for _, w := range words {
		fmt.Fprintf(&b, "$%d\r\n%s\r\n", len(w), w)
	}
	return b.String()
}
