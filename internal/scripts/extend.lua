-- extend: make the lock expire no earlier than the TTL from now. It never creates or shortens it.
--
-- KEYS  1 lock   2 fencing counter (left out without fencing, and while a Cluster moves the slot)
-- ARGV  1 token  2 TTL in ms  3 'only-expiring' to refuse a key without an expiry, which may be foreign
--       data that a caller has named; or 'none'   4 the PTTL below which the request is stale, or 'none'
--       5 and 6 the rule and the number of lib/later.lua   7 see lib/extended.lua (3 to 7 may be left out)
--
-- Returns 1 if this token owns the lock, 0 if the lock is free, and {'refused', PTTL, owner} if
-- another token owns it. A stale request returns 'stale' and changes nothing: it may have waited in a server that hung,
-- and its process may have exited since.

--#include lib/retention.lua
--#include lib/holder.lua
--#include lib/counter.lua

local owner = holder(KEYS[1])
if owner ~= ARGV[1] then
  --#include lib/master.lua
  --#include lib/later.lua
  if not showsLaterGrant(owner, KEYS[2], ARGV[5], ARGV[6]) then
    requireMaster(KEYS[1])
  end
  --#include lib/eviction.lua
  return owner and {'refused', redis.call('PTTL', KEYS[1]), owner} or 0
end
if ARGV[3] == 'only-expiring' and redis.call('PTTL', KEYS[1]) == -1 then
  return {'refused', redis.call('PTTL', KEYS[1]), owner}
end
local left = redis.call('PTTL', KEYS[1])
if ARGV[4] and ARGV[4] ~= 'none' and left < tonumber(ARGV[4]) then
  return 'stale'
end
if left < tonumber(ARGV[2]) then
  redis.call('PEXPIRE', KEYS[1], ARGV[2])
end
if KEYS[2] and readCounter(KEYS[2]) > 0 then
  -- A grant gives the counter at least a minute too. So each extension moves its expiry, by which outwait.lua finds out that
  -- a snapshot lacks that extension.
  local life = math.max(ARGV[2] + 0, 60000) + FENCE_RETENTION_MS
  if redis.call('PTTL', KEYS[2]) < life then
    redis.call('PEXPIRE', KEYS[2], string.format('%.0f', life))
  end
end
--#include lib/extended.lua
