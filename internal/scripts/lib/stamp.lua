-- Sets epoch and isPaused to the results of readEpoch in lib/epoch.lua, unless the server has the stamp of terms.
--
-- terms has the words of recovery.Terms: the stamp, the least age in ms, that for a server that has loaded no keys,
-- and the run_ids whose pause is over. The stamp is an answer of LASTSAVE, or 1 for none. For a server that refuses
-- LASTSAVE, it is 'id:' and the master_replid, if one is known.
local stamp = string.match(terms, '^%d+')
local saved = stamp and redis.pcall('LASTSAVE')
if not stamp or saved ~= stamp + 0 then
  --#include lib/epoch.lua
  epoch, isPaused = readEpoch(terms, saved)
end
