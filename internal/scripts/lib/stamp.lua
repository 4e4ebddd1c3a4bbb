-- The epoch check. Unless the server has the known fingerprint (stamp), it sets epoch and isPaused to the results of
-- readEpoch in lib/epoch.lua. Each new epoch changes the fingerprint, so none can grant a lock without a report.
--
-- terms has the recovery.Conditions: FINGERPRINT MIN-AGE MIN-AGE-IF-EMPTY [SERVING-ID ...] [not-FORMER-ID] [FAILOVER-QUERY]
-- The ages are in ms. FINGERPRINT is an answer of LASTSAVE, or 'replid:' and the master_replid. To force a report it is 1,
-- or 'none' if LASTSAVE must not be called. lib/deciders.lua has the queries.
--
-- The replaced master FORMER-ID fails with READONLY, because only that error makes the client drop the connection.
local stamp = string.match(terms, '^%d+')
local saved, hasStamp = stamp and redis.pcall('LASTSAVE'), false
if stamp then
  hasStamp = saved == stamp + 0
else
  local id = string.sub(terms, 1, string.find(terms, ' ', 1, true) - 1)
  local info = id ~= 'none' and redis.pcall('INFO', 'replication')
  hasStamp = type(info) == 'string' and string.find(info, id, 1, true)
end
if not hasStamp then
  --#include lib/epoch.lua
  epoch, isPaused = readEpoch(terms, saved)
  local former = string.match(terms, ' not%-(%w+)')
  if former and epoch[8] and string.find(epoch[8], 'master_replid:' .. former, 1, true) then
    return redis.error_reply('READONLY This master has been replaced by its replica.')
  end
end
