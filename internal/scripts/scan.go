package scripts

import (
	"strings"
	"unicode/utf8"
)

// Pattern returns a pattern of SCAN that matches all keys that begin with prefix. It may match
// others, too, if prefix is not UTF-8.
//
// The pattern also suits miniredis, on which programs run their tests. That server makes a regular
// expression of it, which tolerates neither invalid UTF-8 nor each escaped backslash.
func Pattern(prefix string) string {
	var pattern strings.Builder
	for len(prefix) > 0 {
		r, size := utf8.DecodeRuneInString(prefix)
		switch {
		case r == utf8.RuneError && size == 1:
			pattern.WriteByte('?')
		case r == '\\':
			pattern.WriteString(`[\\]`)
		case strings.ContainsRune("*?[]", r):
			pattern.WriteString(`\` + prefix[:size])
		default:
			pattern.WriteString(prefix[:size])
		}
		prefix = prefix[size:]
	}
	return pattern.String() + "*"
}

// IsCompanion reports whether a key whose content has the form of a lock is, by its name, the
// companion of another lock: the record of a success, or a key with ":distlock:" behind the hash
// tag. Counters, queues and tombstones differ in their content, so a lock may have their names.
//
// The first keyPrefix bytes of key are common to all locks, so no companion's suffix begins there.
func IsCompanion(key string, keyPrefix int) bool {
	tag := HashTag(key)
	if len(tag) == len(key) {
		return false // each companion has a hash tag
	}
	afterTag := strings.IndexByte(key, '{') + len(tag) + len("{}")
	rest := key[max(afterTag, keyPrefix):]
	return strings.HasSuffix(rest, ":success") || strings.Contains(rest, ":distlock:")
}

// SlotKeys returns a key for each slot of a Cluster. The caller must not change them.
func SlotKeys() []string { return slotTags() }
