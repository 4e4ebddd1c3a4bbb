-- date: read the marker of a promotion or a start, or write it. INFO does not tell since when a server has been reachable
-- as a master, so all processes use the time at which the first of them asked: see recovery.Marker.
--
-- KEYS  1 the marker, which is 'promotion', the ID of the epoch, and the server's clock in ms at the first request. That of
--       a start has the same form, because processes that know only promotions must not take it for other data
-- ARGV  1 the ID of the epoch: the promotion of lib/promotion.lua, or else the run_id
--
-- Returns {that clock, the ms since}, or {'elsewhere', its master_replid} on another server, or 'foreign' if the key has
-- other data.

--#include lib/run.lua
--#include lib/promotion.lua

local info = redis.pcall('INFO', 'replication')
local promotion = readPromotion(info)
-- A promotion keeps its marker for 35 days, so that a monthly job finds it. After ten minutes, a start needs none.
local LIFE_MS = promotion and '3024000000' or '600000'
if (promotion or readRun(redis.call('INFO', 'server'))) ~= ARGV[1] then
  --#include lib/master.lua
  requireMaster(KEYS[1])
  return {'elsewhere', infoField(info, 'master_replid:', '^%w+') or ''}
end
local value = redis.call('GET', KEYS[1])
local id, since = string.match(value or '', '^promotion (%w+) (%d+)$')
if value and (not id or redis.call('PTTL', KEYS[1]) < 0) then
  return 'foreign'
end
local time = redis.call('TIME')
local now = time[1] * 1000 + math.floor(time[2] / 1000)
if id == ARGV[1] and since + 0 <= now then
  redis.call('PEXPIRE', KEYS[1], LIFE_MS)
  return {since + 0, now - since}
end
redis.call('SET', KEYS[1], 'promotion ' .. ARGV[1] .. ' ' .. string.format('%.0f', now), 'PX', LIFE_MS)
return {now, 0}
