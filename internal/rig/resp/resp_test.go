package resp_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/rig/resp"
)

func TestAValueIsParsedOnceItIsComplete(t *testing.T) {
	for wire, want := range map[string]any{
		"+OK\r\n":                       "OK",
		":-7\r\n":                       int64(-7),
		"_\r\n":                         nil,
		"$4\r\na\r\nb\r\n":              "a\r\nb",
		"!3\r\nERR\r\n":                 resp.Error("ERR"),
		"*0\r\n":                        []any{},
		"*3\r\n$-1\r\n-OOM\r\n*-1\r\n":  []any{nil, resp.Error("OOM"), nil},
		"%1\r\n+k\r\n>1\r\n$0\r\n\r\n":  []any{"k", []any{""}},
		"|1\r\n+ttl\r\n:1\r\n,0.25\r\n": []any{"ttl", int64(1), "0.25"},
	} {
		for end := range len(wire) {
			_, length := resp.Parse([]byte(wire[:end]))
			require.Zero(t, length, "%q", wire[:end])
		}
		value, length := resp.Parse([]byte(wire + "+next\r\n"))
		require.Equal(t, want, value, "%q", wire)
		require.Equal(t, len(wire), length, "%q", wire)
	}
}

func TestOtherProtocolsAreInvalid(t *testing.T) {
	for _, wire := range []string{"\x16\x03\x01", "$?\r\n", "*1\r\nPING\r\n"} {
		_, length := resp.Parse([]byte(wire))
		require.Equal(t, -1, length, "%q", wire)
	}
}
