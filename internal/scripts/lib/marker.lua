-- The marker of the failover guard is 'ID SINCE GUARD', and never expires. ID is the master_replid of the
-- master that has written it, or 'none' if that had too few replicas. SINCE is its clock in ms at that moment.
-- GUARD is the longest guard, in ms, of the processes that have asked before it was over. It is 0 if only
-- trial locks have asked.

-- readMarker returns the server's clock in ms, its INFO, and the marker. A missing marker reads as one that
-- was over long ago. If the guard cannot work on this server, the marker is nil, and an error reply follows.
--
--   isValid    this server has been the master without a loss of data since the marker's time
--   isRunning  the marker's own guard is not over
--   nextID     if the marker is not valid, the master_replid that a new one needs
local function readMarker(key)
  local time = redis.call('TIME')
  local info = redis.call('INFO', 'replication')
  local now = time[1] * 1000 + math.floor(time[2] / 1000)
  local value = redis.pcall('GET', key) or 'none 0 0'
  if type(value) == 'table' and not string.find(value.err, 'WRONGTYPE', 1, true) then
    redis.call('GET', key) -- fails the script with the server's own error
  end
  local id, since, guard = string.match(type(value) == 'string' and value or '', '^(%w+) (%d+) (%d+)$')
  if not id then
    return now, info, nil, redis.error_reply('WRONGTYPE ' .. key .. ' has other data, but the failover guard reserves this name')
  end
  since, guard = since + 0, guard + 0
  local isValid = since <= now and string.find(info, 'master_replid:' .. id, 1, true)
  local marker = {id = id, since = since, guard = guard, isValid = isValid, isRunning = now <= since + guard}
  if not isValid then
    marker.nextID = string.match(info, 'master_replid:(%w+)')
    if not marker.nextID or string.find(marker.nextID, '^0+$') or not string.find(info, 'connected_slaves:%d') then
      return now, info, nil, redis.error_reply('ERR INFO replication hides master_replid or connected_slaves')
    end
  end
  return now, info, marker
end

local function writeMarker(key, id, since, guard)
  redis.call('SET', key, id .. ' ' .. string.format('%.0f', since) .. ' ' .. string.format('%.0f', guard))
end
