-- inspect: read the state of a lock.
--
-- KEYS  1 lock   2 fencing counter   3 record of the last success; 2 and 3 are left out while a
--       Cluster moves the slot   4 another lock that has the same record, and whose success does not
--       count (optional)
-- ARGV  1 'need-success' to fail if foreign data has the name of the record, or 'none'
--       2 'list-readers', or 'none' (both may be left out)
--
-- Returns {owner's token or '', PTTL of the lock, fencing counter, ms since the last success or
-- -1}. A PTTL of -1 is a lock without an expiry, -2 is no lock. If readers have the lock and are to be
-- listed, an array of their tokens follows.

--#include lib/holder.lua
--#include lib/success.lua

local owner, lockErr = holder(KEYS[1])
if lockErr then
  return lockErr
end
if not owner and ARGV[1] == 'need-success' then -- the caller has just got the lock
  --#include lib/master.lua
  requireMaster(KEYS[1])
end
local since = -1
if KEYS[3] then
  local last, age, foreign = readSuccess(KEYS[3])
  if foreign and ARGV[1] == 'need-success' then
    return foreign
  end
  local isOfTwin = last and KEYS[4] and redis.pcall('GET', KEYS[4]) == last .. '/completed'
  since = isOfTwin and -1 or age
end
local counter = KEYS[2] and tonumber(redis.pcall('GET', KEYS[2])) or 0
local state = {owner or '', redis.call('PTTL', KEYS[1]), counter, since}
if ARGV[2] == 'list-readers' and isLease(owner) then
  --#include lib/leases.lua
  local now, readers = readLeases(KEYS[1]), {}
  local leases = now and redis.call('ZRANGE', KEYS[1], '0', '-1', 'WITHSCORES') or {}
  for i = 1, #leases, 2 do
    if leases[i + 1] + 0 > now and string.find(leases[i], '/shared$') then
      readers[#readers + 1] = leases[i]
    end
  end
  state[5] = readers
end
return state
