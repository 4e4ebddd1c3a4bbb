-- The epoch check. Unless the server has the known fingerprint, it notes the report of readEpoch in lib/epoch.lua, and
-- sets isPaused. Each new epoch changes the fingerprint, so none can grant a lock without a report.
--
-- conditions has the recovery.Conditions as words. Only a report reads those behind the first:
--
--   FINGERPRINT MIN-AGE MIN-AGE-IF-EMPTY [SERVING-ID ...] [not-FORMER-ID] [FAILOVER-QUERY] [evictions]
--
-- The ages are in ms. FINGERPRINT is an answer of LASTSAVE, or 'replid:' and the master_replid. To force a report it is 1,
-- or 'none' if LASTSAVE must not be called. lib/deciders.lua has the queries, and 'evictions' is for lib/guard.lua.
--
-- The replaced master FORMER-ID fails with READONLY, because only that error makes the client drop the connection.
local lastSave = string.match(conditions, '^%d+')
local saved, hasFingerprint = lastSave and redis.pcall('LASTSAVE'), false
if lastSave then
  hasFingerprint = saved == lastSave + 0
else
  local id = string.sub(conditions, 1, string.find(conditions, ' ', 1, true) - 1)
  local info = id ~= 'none' and redis.pcall('INFO', 'replication')
  hasFingerprint = type(info) == 'string' and string.find(info, id, 1, true)
end
if not hasFingerprint then
  --#include lib/epoch.lua
  notes = notes or {}
  notes.epoch, isPaused = readEpoch(conditions, saved)
  local former = string.match(conditions, ' not%-(%w+)')
  if former and notes.epoch[8] and string.find(notes.epoch[8], 'master_replid:' .. former, 1, true) then
    return redis.error_reply('READONLY This master has been replaced by its replica.')
  end
end
