-- raise: raise the fencing counter. It follows acquire.lua while a Cluster moves the slot.
--
-- KEYS  1 fencing counter
-- ARGV  1 hint, see lib/raise.lua   2 TTL of the lock in ms
--
-- Returns the new counter, or {'doubted', the node's clock in µs, counter} as acquire.lua does.

--#include lib/counter.lua
--#include lib/raise.lua

local counter, err = readCounter(KEYS[1])
if err then
  return err
end
local raised, clock = raise(KEYS[1], counter, ARGV[1], ARGV[2])
return clock and {'doubted', clock, raised} or raised
