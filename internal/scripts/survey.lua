-- survey: read the permits of a semaphore.
--
-- KEYS  the permits; only one while a Cluster moves the slot
-- ARGV  1 how many free permits are enough, or 'none'   2 how many will do if there are no more, or 'none'
--       3 and 4, with a failover guard: its length and MinReplicas, see lib/failover.lua
--
-- Returns two values for each key: its owner's token or '', and its PTTL, which is -2 if it is free. But if so many
-- permits are free, the answer is {{the positions of the first free keys, from 0}}.

-- A caller that finds all permits held makes no attempt. So start the guard here, or it would begin only
-- when a permit is free.
if ARGV[3] then
  local guard, needed = ARGV[3] + 0, ARGV[4] + 0
  --#include lib/failover.lua
end

-- The holders do not matter if enough permits are free. One EXISTS passes over many of them.
local STRIDE = 32
local free, enough = {}, tonumber(ARGV[1]) or 0
for first = 1, #KEYS, STRIDE do
  local last = math.min(first + STRIDE - 1, #KEYS)
  if #free < enough and redis.call('EXISTS', unpack(KEYS, first, last)) <= last - first then
    for i = first, last do
      if #free < enough and redis.call('EXISTS', KEYS[i]) == 0 then
        free[#free + 1] = i - 1
      end
    end
  end
end
if #free > 0 and #free >= (tonumber(ARGV[2] or '') or enough) then
  return {free}
end

--#include lib/holder.lua

local permits = {}
for i, key in ipairs(KEYS) do
  local left = redis.call('PTTL', key)
  permits[2 * i - 1] = left ~= -2 and holder(key) or ''
  permits[2 * i] = left
end
return permits
