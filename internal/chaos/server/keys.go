package server

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
)

// IsOf reports whether key has the prefix, or belongs to such a key, as {key}:fence and
// {tag}key:fence do.
func IsOf(prefix, key string) bool {
	if strings.HasPrefix(key, prefix) {
		return true
	}
	braced, ok := strings.CutPrefix(key, "{")
	if !ok {
		return false
	}
	_, tagged, _ := strings.Cut(braced, "}")
	return strings.HasPrefix(braced, prefix) || strings.HasPrefix(tagged, prefix)
}

// EscapeGlob returns a Redis pattern that matches only s.
func EscapeGlob(s string) string {
	return strings.NewReplacer(`\`, `\\`, "*", `\*`, "?", `\?`, "[", `\[`).Replace(s)
}

// jumpFunction defines jump, which subtracts ARGV[1] milliseconds from the TTL of each key, as a jump
// of the clock does.
const jumpFunction = `
local function jump(keys)
  local by = tonumber(ARGV[1])
  for _, key in ipairs(keys) do
    local left = redis.call('PTTL', key)
    if left >= 0 then
      if left > by then redis.call('PEXPIRE', key, string.format('%.0f', left - by))
      else redis.call('DEL', key) end
    end
  end
end
`

// jumpAll changes the TTLs in all databases in one step. The server is blocked meanwhile.
func jumpAll(ctx context.Context, client *redis.Client, by time.Duration) error {
	const script = jumpFunction + `
for db = 0, 15 do
  redis.call('SELECT', db)
  jump(redis.call('KEYS', '*'))
end
return 0`
	return client.Eval(ctx, script, nil, by.Milliseconds()).Err()
}

// jumpKeys changes the TTLs of the keys. It does not block a server with many keys.
func jumpKeys(ctx context.Context, client *redis.Client, by time.Duration, keys []string) error {
	for page := range slices.Chunk(keys, pageSize) {
		if err := client.Eval(ctx, jumpFunction+"jump(KEYS) return 0", page, by.Milliseconds()).Err(); err != nil {
			return err
		}
	}
	return nil
}

// pageSize is the number of keys that one request deals with.
const pageSize = 1000

// Keys returns the keys for which IsOf is true, sorted.
func Keys(ctx context.Context, client *redis.Client, prefix string) ([]string, error) {
	var keys []string
	scan := client.Scan(ctx, 0, "*"+EscapeGlob(prefix)+"*", pageSize).Iterator()
	for key := range scan.Vals(ctx) {
		if IsOf(prefix, key) {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return slices.Compact(keys), scan.Err() // SCAN may return a key twice
}
