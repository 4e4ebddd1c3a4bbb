-- date: read the marker of a promotion, or write it. INFO does not tell when a master was promoted, so all processes
-- use the time at which the first of them asked: see recovery.Marker.
--
-- KEYS  1 the marker, which is 'promotion', the master_replid, and the server's clock in ms at the first request
-- ARGV  1 the promotion: see lib/promotion.lua
--
-- Returns {that clock, the ms since}, or {'elsewhere', its master_replid} on another server, or 'foreign' if the key has
-- other data.

--#include lib/run.lua
--#include lib/promotion.lua

local LIFE_MS = '3024000000' -- 35 days, so that a monthly job keeps the marker

local info = redis.call('INFO', 'replication')
if readPromotion(info) ~= ARGV[1] then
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
