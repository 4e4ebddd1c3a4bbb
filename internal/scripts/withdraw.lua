-- withdraw: remove the record of announce.lua, and the reservation that it may have become.
--
-- KEYS  1 waiting readers, or waiting writers   2 lock   3 queue of waiters (left out to notify none);
--       while a Cluster moves the slot, it runs with 1 alone, and then with the lock in its place
-- ARGV  1 token of the wait   2 'writer' or 'reader'
--
-- Returns 1. It notifies all waiters if this wait was the last thing in their way.

--#include lib/holder.lua
--#include lib/leases.lua
--#include lib/queue.lua

-- drop returns whether the key is a set of leases or free, and whether the token was its last lease.
local function drop(key)
  local now = readLeases(key)
  if not now then
    return false, false
  end
  return true, select(2, dropLease(key, now, ARGV[1]))
end

local _, wasLast = drop(KEYS[1])
if KEYS[2] then
  local admitsReaders, freed = drop(KEYS[2])
  if KEYS[3] and (freed or admitsReaders and wasLast and ARGV[2] == 'writer') then
    notifyAll(KEYS[3], KEYS[2], ARGV[1])
  end
end
return 1
