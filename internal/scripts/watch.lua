-- watch: tell a holder whether the server has restarted or been promoted. It changes nothing.
--
-- KEYS  1 any lock of the holder, which only chooses the server; it is left out while a Cluster is down
-- ARGV  1 the conditions of lib/stamp.lua
--
-- Returns 'replica' on a read-only replica, and otherwise 1.

--#include lib/replica.lua
if isReplica() then
  return 'replica'
end
local conditions, isPaused = ARGV[1], nil
--#include lib/stamp.lua
return 1
