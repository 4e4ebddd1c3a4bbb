//go:build integration

package situations_test

import (
	"crypto/sha1" // by which Redis names scripts
	"encoding/hex"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
)

// exponents makes redis.call pass numbers as Redis 7.2.0 to 7.2.4 do: in exponent form if they
// end in eight or more zeros, which no command accepts as a TTL.
const exponents = `
local redis = (function(real)
  local function format(value)
    if type(value) ~= 'number' then
      return value
    end
    local digits, zeros = string.match(string.format('%.0f', value), '^(%d-)(0*)$')
    if digits == '' or #zeros < 8 then
      return string.format('%.17g', value)
    end
    local fraction = #digits > 1 and '.' .. string.sub(digits, 2) or ''
    return string.sub(digits, 1, 1) .. fraction .. 'e+' .. (#digits + #zeros - 1)
  end
  local function formatting(call)
    return function(...)
      local args = {...}
      for i = 1, select('#', ...) do
        args[i] = format(args[i])
      end
      return call(unpack(args))
    end
  end
  return setmetatable({call = formatting(real.call), pcall = formatting(real.pcall)}, {__index = real})
end)(redis)
`

// oldNumbers returns the address of a server that runs each script with exponents before it.
func oldNumbers(t *testing.T, server string) string {
	var sources sync.Map // by SHA-1
	return redistest.NewFilter(t, server, func(request []string, forward func([]string) string) string {
		source := ""
		switch {
		case request[0] == "eval":
			source = request[1]
			sum := sha1.Sum([]byte(source))
			sources.Store(hex.EncodeToString(sum[:]), source)
		case request[0] == "evalsha":
			if known, ok := sources.Load(strings.ToLower(request[1])); ok {
				source = known.(string)
			}
		case request[0] == "script" && len(request) == 3 && strings.EqualFold(request[1], "load"):
			sum := sha1.Sum([]byte(request[2]))
			sources.Store(hex.EncodeToString(sum[:]), request[2])
		}
		if source == "" {
			return forward(request)
		}
		return forward(append([]string{"eval", exponents + source}, request[2:]...))
	})
}

func TestEveryTTLWorksWhereNumbersHaveExponents(t *testing.T) {
	t.Parallel()
	onOneAndThree(t, func(t *testing.T, servers []*redistest.Server) {
		var clients []redis.UniversalClient
		for _, s := range servers {
			clients = append(clients, redistest.NewClient(t, oldNumbers(t, s.Addr())))
		}
		l := newLocker(t, distlock.Config{NodeTimeout: 5 * time.Second}, clients...)
		for _, ttl := range []time.Duration{
			100_000 * time.Second, 100 * time.Hour, 125 * time.Hour, 250 * time.Hour, 500 * time.Hour, 720 * time.Hour,
			1_000_000 * time.Second, 5_000_000 * time.Second, 10_000_000 * time.Second, 8760 * time.Hour, 87600 * time.Hour,
		} {
			key := ttl.String()
			// With different counters ahead of the clock, a quorum must first agree on a fencing token.
			for i, s := range servers {
				s.Do("SET", "{"+key+"}:fence", time.Now().Add(time.Duration(i+1)*time.Second).UnixMicro(), "EX", 3600)
			}
			h, err := l.TryAcquire(background, key, distlock.WithTTL(ttl))
			if err != nil {
				t.Errorf("acquire for %v: %v", ttl, err)
				continue
			}
			if err := h.Extend(background, 0); err != nil {
				t.Errorf("extend by %v: %v", ttl, err)
			}
			waiter := make(chan error, 1)
			go func() {
				next, err := l.WaitForLock(background, key, 5*time.Second, distlock.WithTTL(ttl))
				if err == nil {
					err = next.Release(background)
				}
				waiter <- err
			}()
			time.Sleep(10 * time.Millisecond) // let it wait; if it does not yet, it still has to succeed
			if err := h.Release(background); err != nil {
				t.Errorf("release after %v: %v", ttl, err)
			}
			if err := <-waiter; err != nil {
				t.Errorf("wait and acquire for %v: %v", ttl, err)
			}
			short, err := l.TryAcquire(background, "short "+key)
			require.NoError(t, err)
			if err := short.Extend(background, ttl); err != nil {
				t.Errorf("extend from 30s to %v: %v", ttl, err)
			}
		}
	})
}
