-- release: delete the lock if this token owns it.
--
-- KEYS  1 lock   2 tombstone of this token   3 waiting readers   4 queue of waiters (left out to notify
--       none)   5 the key that they wait for, if the lock is one of its permits; 2 to 5 are left out
--       while a Cluster moves the slot
-- ARGV  1 token  2 TTL of the tombstone in ms  3 when to leave one (may be left out for the first):
--         'if-missing'  if this token does not own the lock
--         'always'
--         'resumed'     also if it does, unless there is a tombstone already
--       4 entry in the queue to remove without a notification (may be left out)
--
-- Returns 1 if the lock was deleted, 2 if a waiter was notified as well, 0 if the lock was free, and
-- {'refused', PTTL, owner} if another token owns it. If this token did not own the lock, its acquire
-- request may still arrive. The tombstone makes acquire.lua refuse it.

local mine = redis.pcall('GET', KEYS[1]) == ARGV[1]
local resumed = ARGV[3] == 'resumed' and KEYS[2] and redis.call('EXISTS', KEYS[2]) == 0
if KEYS[2] and (not mine or ARGV[3] == 'always' or resumed) then
  --#include lib/tombstone.lua
  bury(KEYS[2], ARGV[2])
end

if mine then
  redis.call('DEL', KEYS[1])
  if not KEYS[3] or redis.pcall('EXISTS', KEYS[3], KEYS[4] or KEYS[3]) == 0 then
    return 1 -- the common case: no process waits
  end
  --#include lib/queue.lua
  -- Reserve the lock for waiting readers, unless this token has a tombstone. Then the grant was never
  -- a lease, or a Cluster may be moving the slot and would refuse to set the deleted key. Neither is so
  -- if this script has just left the tombstone of a resumed lease.
  if redis.pcall('EXISTS', KEYS[3]) == 1 and (resumed or redis.pcall('EXISTS', KEYS[2]) == 0) then
    --#include lib/holder.lua
    --#include lib/leases.lua
    --#include lib/reserve.lua
    local ran, reserved = pcall(reserve, KEYS[1], KEYS[3])
    if ran and reserved then
      if KEYS[4] then
        notifyAll(KEYS[4], KEYS[1], ARGV[1])
      end
      return 1
    end
  end
  if KEYS[5] then
    --#include lib/permit.lua
    local number = string.match(KEYS[1], '^.*:distlock:permit:(%d+)') or '0'
    return notifyOfPermit(KEYS[4], KEYS[5], tonumber(number), PERMIT .. number .. ':' .. ARGV[1], ARGV[4]) and 2 or 1
  end
  return KEYS[4] and notify(KEYS[4], KEYS[1], ARGV[1], ARGV[4]) and 2 or 1
end

--#include lib/holder.lua
--#include lib/eviction.lua
local owner = holder(KEYS[1])
return owner and {'refused', redis.call('PTTL', KEYS[1]), owner} or 0
