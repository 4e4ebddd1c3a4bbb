-- raise stores and returns the next value of a fencing counter, for a lease of ttl ms. counter is
-- the present value. hint is a lower bound in plain digits: a client's clock in microseconds. A
-- negative hint is the token of a lease whose key is restored: the counter becomes at least that.
--
-- The node's clock replaces a hint that is too far ahead, so that a wrong clock cannot spoil the
-- counter. Without a counter, it also replaces a hint that is too far behind. So a counter may
-- expire after FENCE_RETENTION_MS: the next one is larger in any case.
local function raise(key, counter, hint, ttl)
  --#include lib/retention.lua
  local MAX_AHEAD_US = 3600000000
  local MAX_BEHIND_US = 1800000000
  local RETENTION_PLUS_100_S = '6400000'

  local proposed = hint + 0 -- tonumber would parse it twice
  local raised = proposed
  if proposed < 0 then
    raised = math.max(counter, -proposed)
  else
    local time = redis.call('TIME')
    local now = time[1] * 1000000 -- whole seconds are enough for the bounds
    if proposed > now + MAX_AHEAD_US or counter == 0 and proposed < now - MAX_BEHIND_US then
      raised = now + time[2]
    end
    if raised <= counter then
      raised = counter + 1
    end
  end
  -- Formatting a number costs as much as a command. So the hint keeps its text, and leases of less
  -- than 100 s share one expiry.
  local text = raised == proposed and hint or string.format('%.0f', raised)
  local life = #ttl < 6 and RETENTION_PLUS_100_S or string.format('%.0f', ttl + FENCE_RETENTION_MS)
  redis.call('SET', key, text, 'PX', life)
  return raised
end
