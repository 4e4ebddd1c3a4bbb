-- claim: raise the fencing counter to a proposal. It stands for accept.lua while a Cluster moves the slot.
--
-- KEYS  1 fencing counter
-- ARGV  1 the fencing token proposed   2 TTL of the lock in ms
--
-- Returns 1 if the counter was below the proposal, and 0 otherwise. It cannot see the lock's owner, so
-- it refuses an equal counter, which may be another owner's. It refuses its own second run, too.

--#include lib/counter.lua
--#include lib/raise.lua

local counter, err = readCounter(KEYS[1])
if err or counter >= tonumber(ARGV[1]) then
  return err or 0
end
store(KEYS[1], ARGV[1] + 0, ARGV[1], ARGV[2], redis.call('TIME')[1] * 1000000)
return 1
