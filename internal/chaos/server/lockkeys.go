package server

import (
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock/internal/owner"
	"github.com/lilith/distlock/internal/scripts"
)

// IsShared reports whether keys with the prefix may be other programs' data, which faults must spare.
func (f *Existing) IsShared() bool { return !f.AllowDestructive && !f.OwnsPrefix }

// Changeable returns those of the keys that faults may change, in the same order. On a shared server,
// a key's content must show that the library has written it.
func (f *Existing) Changeable(ctx context.Context, keys []string) ([]string, error) {
	if !f.IsShared() {
		return keys, nil
	}
	found := make(contents)
	for page := range slices.Chunk(keys, pageSize) {
		if err := found.read(ctx, f.client, page); err != nil {
			return nil, err
		}
	}
	return slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return !found.isOfLock(key, f.Prefix != "") }), nil
}

// A content is the start of a string, or the first member of a sorted set.
type content struct {
	text           string
	isSet, expires bool
}

// contents has the readable strings and sorted sets of a server, by key.
type contents map[string]content

// readScript returns {text, isSet, expires}, or nil for a key of another type. It needs only the
// permissions of a lock. No value of the library has 512 bytes, so the rest stays on the server.
const readScript = `
local text, isSet = redis.pcall('GET', KEYS[1]), 0
if type(text) ~= 'string' then
  text, isSet = (redis.pcall('ZRANGE', KEYS[1], 0, 0) or {})[1], 1
end
return text and {string.sub(text, 1, 512), isSet, redis.call('PTTL', KEYS[1]) >= 0 and 1 or 0}`

// read adds the keys to c. Each has its own script, because the user may lack the permission for some.
func (c contents) read(ctx context.Context, client *redis.Client, keys []string) error {
	pipe, replies := client.Pipeline(), make([]*redis.Cmd, len(keys))
	for i, key := range keys {
		replies[i] = pipe.Eval(ctx, readScript, []string{key})
	}
	_, _ = pipe.Exec(ctx) // Each reply has its own error.
	for i, reply := range replies {
		fields, err := reply.Slice()
		switch {
		case errors.Is(err, redis.Nil) || IsForbidden(err):
		case err != nil:
			return err
		case len(fields) == 3:
			text, _ := fields[0].(string)
			c[keys[i]] = content{text, fields[1] == int64(1), fields[2] == int64(1)}
		}
	}
	return nil
}

var (
	counterValue  = regexp.MustCompile(`^[1-9]\d{15}$`) // a time in µs
	markerName    = regexp.MustCompile(`distlock:guard:\d+$`)
	markerValue   = regexp.MustCompile(`^\w+ \d+ \d+$`)
	promotionName = regexp.MustCompile(`\}.*:distlock:promotion$`)
	tombstoneName = regexp.MustCompile(`\{.+\}.*:dead:(.+)$`)
)

// isOfLock reports whether key is one of those in design/format.md. Without a prefix, the keys are those of all
// programs. The marker of a guard may then be another service's, and some of a million sessions have the library's
// mark by chance.
func (c contents) isOfLock(key string, hasPrefix bool) bool {
	v := c[key]
	switch {
	case !v.expires:
		return hasPrefix && markerName.MatchString(key) && markerValue.MatchString(v.text)
	case v.isSet:
		return owner.OfValue(v.text) == owner.Readers || strings.HasPrefix(v.text, scripts.ChannelPrefix)
	case promotionName.MatchString(key):
		return hasPrefix && strings.HasPrefix(v.text, "promotion ")
	case v.text == "":
		match := tombstoneName.FindStringSubmatch(key)
		return match != nil && owner.Notifies(match[1])
	case owner.IsValue(v.text):
		// A session or another library's lock may be an expiring UUID too.
		isMarked := hasPrefix && owner.Notifies(v.text)
		return isMarked || c.isCounter(scripts.FenceKey(key))
	}
	return c.isCounter(key)
}

func (c contents) isCounter(key string) bool {
	v := c[key]
	hasName := strings.HasSuffix(key, ":fence") && scripts.HashTag(key) != key
	return hasName && v.expires && !v.isSet && counterValue.MatchString(v.text)
}
