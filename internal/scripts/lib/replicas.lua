-- countReplicas returns how many replicas are connected, or nil if INFO hides them. It counts their lines,
-- because connected_slaves also includes the two connections of a slot migration of Redis 8. A tool that only
-- reads the data, such as redis-cli --rdb, announces no port and acknowledges no write. It is none of the
-- deployment's servers. With dual-channel replication, Valkey lists a replica twice during a full sync.
--
-- Without any line, the result is connected_slaves, because a service may hide the lines. The second result
-- is then true: the number may be too high. So it is if a service lists a replica with the placeholder 0.0.0.0:0.
-- deployment.ParseReplicas has the same rule in Go.
local function countReplicas(info)
  local count, hasLine, hasPlaceholder = 0, false, false
  for line in string.gmatch(info, '\nslave%d+:[^\n]*') do
    hasLine = true
    local isPlaceholder = string.find(line, ':ip=0.0.0.0,port=0,', 1, true) ~= nil
    local isTool = string.find(line, ',port=0,state=[%w_]+,offset=0,') and not isPlaceholder
    if not isTool and not string.find(line, ',type=rdb-channel', 1, true) then
      count, hasPlaceholder = count + 1, hasPlaceholder or isPlaceholder
    end
  end
  if not hasLine then
    local connected = string.match(info, 'connected_slaves:(%d+)')
    return connected and connected + 0, true
  end
  return count, hasPlaceholder
end

-- noteReplicas notes their number if the master and needed replicas are no majority of the servers.
local function noteReplicas(info, needed)
  local connected = tonumber(string.match(info, 'connected_slaves:(%d+)') or 0)
  local replicas = connected > 2 * needed and countReplicas(info) or 0 -- Spare most grants the exact count.
  if replicas > 2 * needed then
    notes = notes or {}
    notes.replicas = replicas
  end
end
