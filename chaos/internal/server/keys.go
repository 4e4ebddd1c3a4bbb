package server

import (
	"context"
	"errors"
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

// jumpScript subtracts ARGV[1] milliseconds from the TTL of each key, as a clock jump does. ARGV[2]
// is the prefix of the keys. ARGV[3] is the number of databases; 0 means the current one.
const jumpScript = `
local by, prefix, dbs = tonumber(ARGV[1]), ARGV[2], tonumber(ARGV[3])
local function begins(text) return string.sub(text, 1, #prefix) == prefix end
local function matches(key)
  if begins(key) then return true end
  local braced = string.match(key, '^{(.*)$')
  return braced and (begins(braced) or begins(string.match(braced, '^[^}]*}(.*)$') or ''))
end
local function jump()
  local seen, cursor = {}, '0' -- SCAN may return a key twice
  repeat
    local page = redis.call('SCAN', cursor, 'COUNT', 1000)
    cursor = page[1]
    for _, key in ipairs(page[2]) do
      if not seen[key] and matches(key) then
        seen[key] = true
        local left = redis.call('PTTL', key)
        if left >= 0 then
          if left > by then redis.call('PEXPIRE', key, string.format('%.0f', left - by))
          else redis.call('DEL', key) end
        end
      end
    end
  until cursor == '0'
end
if dbs == 0 then jump() end
for db = 1, dbs do
  redis.call('SELECT', db - 1)
  jump()
end`

// jumpKeys changes the TTLs on a real server as if its clock had jumped.
func jumpKeys(ctx context.Context, client *redis.Client, by time.Duration, prefix string, dbs int) error {
	err := client.Eval(ctx, jumpScript, nil, by.Milliseconds(), prefix, dbs).Err()
	if errors.Is(err, redis.Nil) { // the script returns nil
		return nil
	}
	return err
}
