-- survey: read the permits of a semaphore.
--
-- KEYS  the permits; only one while a Cluster moves the slot
--
-- Returns two values for each key: its owner's token or '', and its PTTL, which is -2 if it is free.

--#include lib/holder.lua

local permits = {}
for i, key in ipairs(KEYS) do
  local left = redis.call('PTTL', key)
  permits[2 * i - 1] = left ~= -2 and holder(key) or ''
  permits[2 * i] = left
end
return permits
