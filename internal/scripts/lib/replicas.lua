-- countReplicas returns how many replicas are connected, or nil if INFO hides them. A tool that only reads
-- the data, such as redis-cli --rdb, announces no port and acknowledges no write. It is none of the
-- deployment's servers. With dual-channel replication, Valkey counts a replica twice during a full sync.
-- deployment.ParseReplicas has the same rule in Go.
local function countReplicas(info)
  local connected = string.match(info, 'connected_slaves:(%d+)')
  if not connected then
    return nil
  end
  local count = connected + 0
  for line in string.gmatch(info, 'slave%d+:[^\n]*') do
    if string.find(line, ',port=0,state=[%w_]+,offset=0,') or string.find(line, ',type=rdb-channel', 1, true) then
      count = count - 1
    end
  end
  return count
end

-- tooManyReplicas returns their number if the master and needed replicas are no majority of the servers, and
-- otherwise nil. The script then wraps an answer that grants or extends: {'no-majority', replicas, answer}.
local function tooManyReplicas(info, needed)
  local connected = tonumber(string.match(info, 'connected_slaves:(%d+)') or 0)
  local replicas = connected > 2 * needed and countReplicas(info) or 0 -- Spare most grants the exact count.
  return replicas > 2 * needed and replicas or nil
end
