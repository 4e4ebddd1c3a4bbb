-- requireMaster fails the script with READONLY on a replica, and changes nothing. Call it before a refusal.
-- After a failover, old connections may lead to the former master, whose data is stale. Only a write makes
-- that known, so that the client asks again on a new connection. key should be one that does not exist.
local function requireMaster(key)
  local NO_MEMBER = 'distlock:no-such-member'
  local result = redis.pcall('ZREM', key, NO_MEMBER)
  if type(result) == 'table' and string.find(result.err or '', 'READONLY', 1, true) then
    redis.call('ZREM', key, NO_MEMBER) -- fails the script with the server's own error
  end
end
