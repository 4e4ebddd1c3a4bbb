-- The marker of the failover guard is 'ID SINCE GUARD', and never expires. ID is the master_replid of the
-- master that has written it, or 'none' if that had too few replicas. SINCE is its clock in ms at that moment.
-- GUARD is the longest guard, in ms, of the processes that have asked before it was over.

-- readMarker returns the server's clock in ms, its INFO, and the marker, which is nil if the key has foreign
-- data. A missing marker reads as one that was over long ago.
--
--   isValid    this server has been the master without a loss of data since the marker's time
--   isRunning  the marker's own guard is not over
local function readMarker(key)
  local time, info = redis.call('TIME'), redis.call('INFO', 'replication')
  local now = time[1] * 1000 + math.floor(time[2] / 1000)
  local value = redis.pcall('GET', key) or 'none 0 0'
  local id, since, guard = string.match(type(value) == 'string' and value or '', '^(%w+) (%d+) (%d+)$')
  if not id then
    return now, info, nil
  end
  since, guard = since + 0, guard + 0
  local isValid = since <= now and string.find(info, 'master_replid:' .. id, 1, true)
  return now, info, {id = id, since = since, guard = guard, isValid = isValid, isRunning = now <= since + guard}
end

local function writeMarker(key, id, since, guard)
  redis.call('SET', key, id .. ' ' .. string.format('%.0f', since) .. ' ' .. string.format('%.0f', guard))
end
