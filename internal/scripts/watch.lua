-- watch: tell a holder whether the server has restarted or been promoted. It changes nothing.
--
-- KEYS  1 any lock of the holder, which only chooses the server; it is left out while a Cluster is down
-- ARGV  1 the conditions of lib/stamp.lua
--
-- Returns 'replica' on a read-only replica, 1 if the server has the fingerprint, and otherwise
-- {'epoch', the report of lib/epoch.lua, 1}.

--#include lib/replica.lua
if isReplica() then
  return 'replica'
end
local terms, epoch, isPaused = ARGV[1], nil, nil
--#include lib/stamp.lua
return epoch and {'epoch', epoch, 1} or 1
