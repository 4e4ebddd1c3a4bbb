-- announce: record for a while that a reader or a writer waits. The record only decides whose turn it
-- is: see share.lua and lib/reserve.lua.
--
-- KEYS  1 waiting readers, or waiting writers
-- ARGV  1 token of the wait   2 for how long, in ms
--
-- Returns 1, also if foreign data has the name.

--#include lib/holder.lua
--#include lib/leases.lua

local now, last = readLeases(KEYS[1])
if now then
  addLease(KEYS[1], now, last, ARGV[1], ARGV[2])
end
return 1
