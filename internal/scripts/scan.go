package scripts

import (
	"strconv"
	"strings"
	"unicode/utf8"
)

// Pattern returns a pattern of SCAN that matches all keys that begin with prefix, and the keys of their
// permits. outer is what a hook of the client puts before each name. The pattern may match other keys,
// too: see LockOf.
func Pattern(outer, prefix string) string {
	if len(HashTag(prefix)) < len(prefix) {
		return literal(outer+prefix) + "*" // the names of permits begin with their key
	}
	return literal(outer) + "*" + literal(prefix) + "*"
}

// LockOf returns the lock that name belongs to, if name is the key of a lock or of a permit, and the
// lock's key begins with prefix. "k" and "{k}" share their permits other than 0, so those belong to
// the one that has the prefix.
func LockOf(name, prefix string) (key string, permit int, ok bool) {
	if i := strings.LastIndex(name, permitInfix); i >= 0 {
		tagged := name[:i]
		permit, _ = strconv.Atoi(name[i+len(permitInfix):])
		_, afterTag, _ := strings.Cut(tagged, "}")
		for _, key := range []string{strings.TrimSuffix(strings.TrimPrefix(tagged, "{"), "}"), afterTag, tagged} {
			if permit > 0 && strings.HasPrefix(key, prefix) && PermitKey(key, permit) == name {
				return key, permit, true
			}
		}
	}
	return name, 0, strings.HasPrefix(name, prefix)
}

// literal returns a pattern that matches text. It may match other texts, too, if text is not UTF-8.
//
// The pattern also suits miniredis, on which programs run their tests. That server makes a regular
// expression of it, which tolerates neither invalid UTF-8 nor each escaped backslash.
func literal(text string) string {
	var pattern strings.Builder
	for len(text) > 0 {
		r, size := utf8.DecodeRuneInString(text)
		switch {
		case r == utf8.RuneError && size == 1:
			pattern.WriteByte('?')
		case r == '\\':
			pattern.WriteString(`[\\]`)
		case strings.ContainsRune("*?[]", r):
			pattern.WriteString(`\` + text[:size])
		default:
			pattern.WriteString(text[:size])
		}
		text = text[size:]
	}
	return pattern.String()
}

// IsCompanion reports whether a key whose content has the form of a lock is, by its name, the
// companion of another lock: the record of a success, or a key with ":distlock:" behind the hash
// tag. Counters, queues and tombstones differ in their content, so a lock may have their names.
//
// The first keyPrefix bytes of key are common to all locks, so no companion's suffix begins there.
func IsCompanion(key string, keyPrefix int) bool {
	tag := HashTag(key)
	if len(tag) == len(key) {
		return strings.HasSuffix(key[keyPrefix:], "}"+promotionSuffix) // Any other has a hash tag, even after a prefix with {}.
	}
	afterTag := strings.IndexByte(key, '{') + len(tag) + len("{}")
	rest := key[max(afterTag, keyPrefix):]
	return strings.HasSuffix(rest, ":success") || strings.Contains(rest, ":distlock:")
}

// SlotKeys returns a key for each slot of a Cluster. The caller must not change them.
func SlotKeys() []string { return slotTags() }
