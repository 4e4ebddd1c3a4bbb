-- unshare: remove a reader from the lock. The last one deletes the key, and notifies all waiters: the
-- process that has waited longest may be a reader, which waits for a writer behind it.
--
-- KEYS  1 lock   2 tombstone of this token   3 queue of waiters (left out to notify none); 2 and 3
--       are left out while a Cluster moves the slot
-- ARGV  those of release.lua
--
-- Returns 1 if the token had a lease, {'refused', PTTL, owner} if a writer has the lock, and 0 otherwise.

--#include lib/holder.lua
--#include lib/leases.lua
--#include lib/tombstone.lua
--#include lib/queue.lua

local now = readLeases(KEYS[1])
local mine, freed = false, false
if now then
  mine, freed = dropLease(KEYS[1], now, ARGV[1])
end
if KEYS[2] and (not mine or ARGV[3] == 'always') then
  bury(KEYS[2], ARGV[2])
end
if not mine then
  --#include lib/eviction.lua
end
if not now then
  return {'refused', redis.call('PTTL', KEYS[1]), holder(KEYS[1]) or ''}
end
if freed and KEYS[3] then
  notifyAll(KEYS[3], KEYS[1], ARGV[1], ARGV[4])
end
return mine and 1 or 0
