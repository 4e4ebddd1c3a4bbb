-- complete: release the lock after a run that succeeded, and keep the key until the period ends in
-- which the job must not run again.
--
-- KEYS  1 lock   2 tombstone of this token   3 record of the last success (left out to copy another
--       process's success to this node)   4 queue of waiters (left out to notify none); 2 to 4 are
--       left out while a Cluster moves the slot
-- ARGV  1 token  2 TTL of the tombstone in ms
--       3 new value of the key   4 its TTL in ms, or 0 to delete the key
--       5 when to leave a tombstone: 'if-missing' or 'always'   6 entry in the queue to remove without
--       a notification (5 and 6 may be left out)
--
-- Returns 1 if this token owned the lock, also if the script has run before. Otherwise it returns
-- what release.lua does. It never sets a free key, because the owner may have lost its lease.

--#include lib/holder.lua
--#include lib/tombstone.lua
--#include lib/success.lua
--#include lib/queue.lua

local token, ttl, completed, keep = ARGV[1], ARGV[2], ARGV[3], ARGV[4]

local owner = holder(KEYS[1])
if owner ~= token and KEYS[3] and readSuccess(KEYS[3]) == token then
  return 1
end
if KEYS[2] and (owner ~= token or ARGV[5] == 'always') then
  bury(KEYS[2], ttl)
end
if owner ~= token then
  if owner == completed then
    return 1
  end
  --#include lib/eviction.lua
  return owner and {'refused', redis.call('PTTL', KEYS[1]), owner} or 0
end

if keep == '0' then
  redis.call('DEL', KEYS[1])
else
  -- A node whose memory is full accepts SET after a write that needs no memory. That must not be a
  -- DEL: while a Cluster moves the slot, a script cannot set a key that it has deleted.
  redis.call('PEXPIRE', KEYS[1], ttl)
  redis.call('SET', KEYS[1], completed, 'PX', keep)
end
if KEYS[3] then
  recordSuccess(KEYS[3], token)
end
-- The success ends the wait of all processes. If the key was deleted, only one can get the lock.
if KEYS[4] then
  local tell = keep == '0' and notify or notifyAll
  tell(KEYS[4], KEYS[1], token, ARGV[6])
end
return 1
