-- release: delete the lock if this token owns it.
--
-- KEYS  1 lock   2 tombstone of this token   3 queue of waiters (left out to notify none)
--       4 the key that they wait for, if the lock is one of its permits; 2 to 4 are left out while
--       a Cluster moves the slot
-- ARGV  1 token  2 TTL in ms  3 '1' to leave a tombstone in any case (may be left out)
--       4 entry in the queue to remove without a notification (may be left out)
--
-- Returns 1 if the lock was deleted, 2 if a waiter was notified as well, 0 if the lock was free, and
-- {'refused', PTTL, owner} if another token owns it. If this token did not own the lock, its acquire
-- request may still arrive. The tombstone makes acquire.lua refuse it.

local mine = redis.pcall('GET', KEYS[1]) == ARGV[1]
if KEYS[2] and (not mine or ARGV[3] == '1') then
  --#include lib/tombstone.lua
  bury(KEYS[2], ARGV[2])
end

if mine then
  redis.call('DEL', KEYS[1])
  if not KEYS[3] or redis.pcall('EXISTS', KEYS[3]) == 0 then
    return 1 -- the common case: no process waits
  end
  --#include lib/queue.lua
  local token = KEYS[4] and PERMIT .. ARGV[1] or ARGV[1]
  return notify(KEYS[3], KEYS[4] or KEYS[1], token, ARGV[4]) and 2 or 1
end

--#include lib/holder.lua
local owner = holder(KEYS[1])
return owner and {'refused', redis.call('PTTL', KEYS[1]), owner} or 0
