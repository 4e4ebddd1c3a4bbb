package scripts_test

import (
	"math/rand/v2"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/scripts"
)

// braceKeys have braces that are a hash tag, or look like one.
var braceKeys = []string{
	"a", "report:2026-11", "{a}", "{a}b", "b{a}", "b{a}c", "{a}{b}", "a}b", "}", "{", "{}", "{}x", "x{}",
	"x{}y", "{}{a}", "{}{a", "x{y", "x{y}", "x}{y", "x}{y}", "}{", "}{}", "}{}{a}", "{{a}}", "{{a}", "{a}}",
	"{{}}", "{}}", "{{}", "{a", "a}", "}}", "{{", " ", "{ }", "{\x00}", "\x00", "\xff}\xfe", "{\xff\xfe}",
	"a b\r\nc}", "schlüssel", "{schlüssel}:ä", "schlüssel}ä", "鍵", "{鍵}", "鍵}{", "🔒}", "{🔒", "%s{%d}", "*", "[a]",
}

func TestSlotOfKnownKeys(t *testing.T) {
	for key, slot := range map[string]int{
		"123456789": 12739, // 0x31C3, the check value of CRC-16/XMODEM
		"foo":       12182,
		"{foo}bar":  12182,
		"bar{foo}":  12182,
		"":          0,
	} {
		require.Equal(t, slot, scripts.Slot(key), "%q", key)
	}
}

func TestCompanionNames(t *testing.T) {
	for key, fence := range map[string]string{
		"a":      "{a}:fence",
		"{a}b":   "{a}b:fence",
		"b{a}c":  "b{a}c:fence",
		"x{y":    "{x{y}:fence",
		"{{a}}":  "{{a}}:fence",
		"app:ü":  "{app:ü}:fence",
		"{a}{b}": "{a}{b}:fence",
	} {
		require.Equal(t, fence, scripts.FenceKey(key), "%q", key)
	}
	require.Equal(t, "{a}:dead:7f3c", scripts.TombstoneKey("a", "7f3c"))
	require.Equal(t, "{a}b:dead:7f3c", scripts.TombstoneKey("{a}b", "7f3c"))
	require.Equal(t, "{a}:queue", scripts.QueueKey("a"))
	require.Equal(t, "{a}b:queue", scripts.QueueKey("{a}b"))
}

func TestCompanionsAreInTheLocksSlot(t *testing.T) {
	for _, key := range braceKeys {
		requireOneSlot(t, key, "7f3c")
	}
	random := rand.New(rand.NewPCG(1, 2))
	for range 20_000 {
		requireOneSlot(t, randomKey(random), "7f3c")
	}
}

func FuzzCompanionsAreInTheLocksSlot(f *testing.F) {
	for _, key := range braceKeys {
		f.Add(key, "7f3c")
		f.Add(key, key)
	}
	f.Fuzz(func(t *testing.T, key, token string) {
		if key == "" {
			t.Skip("no lock has an empty key")
		}
		requireOneSlot(t, key, token)
	})
}

// companions returns the keys that belong to a lock.
func companions(key, token string) []string {
	return []string{scripts.FenceKey(key), scripts.TombstoneKey(key, token), scripts.QueueKey(key)}
}

func requireOneSlot(t *testing.T, key, token string) {
	names := append(companions(key, token), key)
	for i, name := range names {
		require.Equal(t, scripts.Slot(key), scripts.Slot(name), "%q and %q", key, name)
		for _, other := range names[:i] {
			require.NotEqual(t, other, name)
		}
	}
}

// randomKey returns a short key of mostly braces, so that every order of them occurs.
func randomKey(random *rand.Rand) string {
	parts := []string{"{", "}", "{", "}", "a", "\x00", "\xff", "鍵"}
	key := strconv.Itoa(random.IntN(1000))
	for range random.IntN(8) {
		key += parts[random.IntN(len(parts))]
	}
	cut := random.IntN(len(key))
	return key[cut:] + key[:cut]
}
