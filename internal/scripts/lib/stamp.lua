-- Sets epoch and isPaused to the results of readEpoch in lib/epoch.lua, unless the server has the stamp of terms.
--
-- terms has the words of recovery.Terms: the stamp, the least age in ms, that for a server that has loaded no keys,
-- and the run_ids and promotions whose pause is over. The stamp is an answer of LASTSAVE, or 1 for none. Or it is
-- 'replid:' and the master_replid, or 'none' for a server that refuses LASTSAVE.
--
-- Two words may follow: 'not-' and the master_replid of a master that was replaced, and a question for lib/deciders.lua. On
-- that master, the script fails with READONLY, because only that error makes the client drop the connection.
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
