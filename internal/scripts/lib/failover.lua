-- The failover guard. It ends the script until this server has been the master of a majority, without a loss of
-- data, for the time of the guard. All leases that it may lack are over by then: see design/guards.md.
--
-- The marker is the last of KEYS, and is removed from there. guard is in ms, and negated for a trial lock. needed is MinReplicas.
--
-- The answer is then {'guarded', ms until it grants, guard}, or {'alone', its replicas, guard} if those are too
-- few. guard is the one that applies, in ms. If INFO counts enough replicas but lists none, the answer is
-- {'unlisted', 0, guard, the marker's name}: see start_guard.lua.

--#include lib/marker.lua
--#include lib/replicas.lua

local markerKey = KEYS[#KEYS]
-- A trial lock protects no lease, so its guard is never stored: a typo in it would stop all other processes.
local isTrial = guard < 0
guard = math.abs(guard)
KEYS = {unpack(KEYS, 1, #KEYS - 1)}
local now, info, marker, err = readMarker(markerKey)
if err then
  return err
end
if marker.isRunning then
  guard = math.max(guard, marker.guard) -- The process with the longer guard may have had longer leases.
end
if not marker.isValid then
  local replicas, isUnlisted = countReplicas(info)
  -- The old master can confirm leases until its replicas have come here, so the time starts only then. Write
  -- in any case, because only READONLY makes a client leave a server that has become a replica.
  local isAlone = isUnlisted or replicas < needed
  local since, stored = now, guard
  if isTrial then
    since = isAlone and marker.since or now -- Otherwise repeated trials would keep a stored guard running.
    stored = marker.isRunning and marker.guard or 0
  end
  writeMarker(markerKey, isAlone and 'none' or marker.nextID, since, stored)
  if isUnlisted and replicas >= needed then
    return {'unlisted', 0, guard, markerKey}
  elseif isAlone then
    return {'alone', replicas, guard}
  end
  marker.since = now
elseif marker.guard == 0 and not isTrial then
  writeMarker(markerKey, marker.id, marker.since, guard) -- This is the first process since a trial lock.
elseif marker.isRunning and guard > marker.guard and not isTrial then
  -- Only while it runs: otherwise one process could stop the locks of all others at any later time.
  writeMarker(markerKey, marker.id, marker.since, guard)
end
if now <= marker.since + guard then
  --#include lib/master.lua
  requireMaster(KEYS[2] or KEYS[1]) -- A replica has its master's id and marker.
  return {'guarded', marker.since + guard - now, guard}
end
