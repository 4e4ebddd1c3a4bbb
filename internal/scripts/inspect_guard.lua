-- inspect_guard: read the state of the failover guard, without starting it.
--
-- KEYS  1 marker
-- ARGV  1 the guard in ms, or 0 for the one in the marker   2 MinReplicas
--
-- Returns {state, number, guard in ms}. The first two are an answer of lib/failover.lua, or {'idle', 0} if
-- the next attempt will start the guard, or {'over', 0} if no guard is in the way.

--#include lib/marker.lua

local guard = ARGV[1] + 0
if guard == 0 and redis.call('EXISTS', KEYS[1]) == 0 then
  return {'over', 0, 0} -- A deployment without the guard needs no permission for INFO.
end
local since, now, info, written = readMarker(KEYS[1])
guard = guard > 0 and guard or written or 0
local replicas = countReplicas(info) or 0
if guard == 0 or since and now > since + guard then
  return {'over', 0, guard}
elseif since then
  return {'guarded', since + guard - now, guard}
elseif replicas < ARGV[2] + 0 then
  return {'alone', replicas, guard}
end
return {'idle', 0, guard}
