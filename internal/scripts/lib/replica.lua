-- isReplica reports whether the server is a replica that refuses writes. A connection may outlast its time as the master.
local function isReplica()
  return string.find(tostring(redis.pcall('INFO', 'replication')), 'slave_read_only:1', 1, true)
end
