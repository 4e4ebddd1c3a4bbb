-- The marker of the failover guard is 'ID SINCE GUARD', and never expires. ID is the master_replid of the
-- master that has written it, or 'none' if that had too few replicas. SINCE is its clock in ms at that moment.
-- GUARD is the writer's guard in ms, which only the command status reads.

-- readMarker returns since when this server has been the master without a loss of data, or nil if the marker
-- does not show that. Then follow the server's clock in ms, its INFO, and the guard in the marker.
local function readMarker(key)
  local time, info = redis.call('TIME'), redis.call('INFO', 'replication')
  local now = time[1] * 1000 + math.floor(time[2] / 1000)
  local value = redis.pcall('GET', key) or 'none 0 0'
  local id, since, guard = string.match(type(value) == 'string' and value or '', '^(%w+) (%d+) (%d+)$')
  if not id then
    return nil, now, info, nil -- The key has foreign data.
  end
  local isValid = since + 0 <= now and string.find(info, 'master_replid:' .. id, 1, true)
  return isValid and since + 0 or nil, now, info, guard + 0
end

-- countReplicas returns how many replicas are connected, or nil if INFO hides them. A tool that only reads
-- the data, such as redis-cli --rdb, announces no port and is none of the deployment's servers. With
-- dual-channel replication, Valkey counts a replica twice during a full sync.
local function countReplicas(info)
  local connected = string.match(info, 'connected_slaves:(%d+)')
  local _, tools = string.gsub(info, ',port=0,', '')
  local _, secondChannels = string.gsub(info, ',type=rdb%-channel', '')
  return connected and connected - tools - secondChannels
end
