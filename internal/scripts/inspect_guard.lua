-- inspect_guard: read the state of the failover guard, without starting it.
--
-- KEYS  1 marker   2 a key in its slot that does not exist, so that a Cluster refuses the script while it
--       moves the slot, as it does an acquisition (may be left out)
-- ARGV  1 the guard in ms, or 0 for the one in the marker   2 MinReplicas
--
-- Returns {state, number, guard in ms, used}. The first three are an answer of lib/failover.lua, or have the
-- state 'idle' if the next attempt will start the guard, or 'over' if no guard is in the way. used is 1 if
-- the marker shows that a process has used the guard on this master, and otherwise 0.

--#include lib/marker.lua
--#include lib/replicas.lua

local guard = ARGV[1] + 0
if guard == 0 and redis.call('EXISTS', KEYS[1]) == 0 then
  return {'over', 0, 0, 0} -- A deployment without the guard needs no permission for INFO.
end
local now, info, marker, err = readMarker(KEYS[1])
if err then
  return err
end
if marker.isRunning or guard == 0 then
  guard = math.max(guard, marker.guard)
end
local isOfTrial = guard == 0 -- The marker exists, and has no guard.
local awaitsStart = (marker.isRunning or isOfTrial) and marker.id == 'none'
local used = (marker.isValid or awaitsStart) and 1 or 0
local replicas, isUnlisted = countReplicas(info)
if isUnlisted and awaitsStart then
  replicas = 0 -- They did not confirm the last attempt: see start_guard.lua.
end
if guard == 0 or marker.isValid and now > marker.since + guard then
  return {'over', 0, guard, used}
elseif marker.isValid then
  return {'guarded', marker.since + guard - now, guard, used}
elseif replicas < ARGV[2] + 0 then
  return {'alone', replicas, guard, used}
end
return {'idle', 0, guard, used}
