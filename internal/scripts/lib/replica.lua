-- isReplica reports whether the server is one. A connection may outlast its server's time as the master.
local function isReplica()
  return string.find(tostring(redis.pcall('INFO', 'replication')), 'role:slave', 1, true)
end
