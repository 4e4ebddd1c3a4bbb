-- The failover guard. It ends the script until this server has been the master of a majority, without a loss of
-- data, for the time of the guard. All leases that it may lack are over by then: see design/failover.md.
--
-- KEYS  last: the marker, which is then removed from the local variable KEYS
-- ARGV  the last two: the guard in ms, and MinReplicas
--
-- The answer is then {'guarded', ms until it grants}, or {'alone', its replicas} if those are too few.

--#include lib/marker.lua

local marker, guard, needed = KEYS[#KEYS], ARGV[#ARGV - 1], ARGV[#ARGV] + 0
KEYS = {unpack(KEYS, 1, #KEYS - 1)}
local since, now, info, isMarker = readMarker(marker)
if not isMarker then
  return redis.error_reply('WRONGTYPE ' .. marker .. ' has other data, but the failover guard reserves this name')
end
if not since then
  local id, replicas = string.match(info, 'master_replid:(%w+)'), countReplicas(info)
  if not id or not replicas or string.find(id, '^0+$') then
    return redis.error_reply('ERR INFO replication hides master_replid or connected_slaves')
  end
  -- The old master can confirm leases until its replicas have come here, so the time starts only then. Write
  -- in any case, because only READONLY makes a client leave a server that has become a replica.
  local isAlone = replicas < needed
  redis.call('SET', marker, (isAlone and 'none' or id) .. ' ' .. string.format('%.0f', now) .. ' ' .. guard)
  if isAlone then
    return {'alone', replicas}
  end
  since = now
end
if now <= since + guard then
  --#include lib/master.lua
  requireMaster(KEYS[2] or KEYS[1]) -- A replica has its master's id and marker.
  return {'guarded', since + guard - now}
end
