-- raise: raise the fencing counter. It follows acquire.lua while a Cluster moves the slot.
--
-- KEYS  1 fencing counter
-- ARGV  1 hint, see lib/raise.lua   2 TTL of the lock in ms
--
-- Returns the new counter.

--#include lib/counter.lua
--#include lib/raise.lua

local counter, err = readCounter(KEYS[1])
return err or raise(KEYS[1], counter, ARGV[1], ARGV[2])
