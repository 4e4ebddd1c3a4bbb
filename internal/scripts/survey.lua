-- survey: read the permits of a semaphore.
--
-- KEYS  the permits; only one while a Cluster moves the slot
-- ARGV  1 after how many free permits to stop, or 'none'   2 and 3, with a failover guard: its length and MinReplicas, see lib/failover.lua
--
-- Returns two values for each key that it has read: its owner's token or '', and its PTTL, which is -2
-- if it is free.

-- A caller that finds all permits held makes no attempt. So start the guard here, or it would begin only
-- when a permit is free.
if ARGV[2] then
  local guard, needed = ARGV[2] + 0, ARGV[3] + 0
  --#include lib/failover.lua
end

--#include lib/holder.lua

local permits, missing = {}, tonumber(ARGV[1]) or #KEYS
for i, key in ipairs(KEYS) do
  local left = redis.call('PTTL', key)
  permits[2 * i - 1] = left ~= -2 and holder(key) or ''
  permits[2 * i] = left
  missing = left == -2 and missing - 1 or missing
  if missing == 0 then
    break
  end
end
return permits
