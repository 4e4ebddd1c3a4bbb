-- handover: release the lock and acquire it for another token of the same process, in one atomic
-- step.
--
-- KEYS  1 lock   2 tombstone of the token released   3 tombstone of the token acquired
--       4 waiting readers   5 queue of waiters   6 fencing counter (left out without fencing)
-- ARGV  1 to 3 those of release   4 and on those of acquire
--
-- Returns an array of the results of release and acquire. An acquisition that fails does not undo
-- the release: its error is the second result. A second run keeps the owner and the counter, because
-- the second token owns the lock then. If readers wait, the release reserves the lock for them, and
-- the acquisition is refused.

local function release(KEYS, ARGV)
  --#include release.lua
end

local function acquire(KEYS, ARGV)
  --#include acquire.lua
end

local readersWait = redis.call('EXISTS', KEYS[4]) == 1
local keys = readersWait and {KEYS[1], KEYS[2], KEYS[4], KEYS[5]} or {KEYS[1], KEYS[2]}
local released = release(keys, {ARGV[1], ARGV[2], ARGV[3]})
-- While a Cluster moves the slot, acquire would fail on the lock that was just deleted. The script runs
-- then only if all its keys exist, so the successor has a tombstone: refuse here, as acquire would.
if released == 1 and redis.call('EXISTS', KEYS[3]) == 1 then
  return {released, {'released'}}
end
local ran, acquired = pcall(acquire, {KEYS[1], KEYS[3], KEYS[6]}, {unpack(ARGV, 4)})
if not ran then
  acquired = redis.error_reply(type(acquired) == 'table' and acquired.err or tostring(acquired))
end
return {released, acquired}
