-- readCounter returns the fencing counter, or 0 if there is none. A counter is a positive number in
-- plain digits that expires. If the key holds anything else, the second result is an error reply.
local function readCounter(key)
  local MAX_COUNTER = 9007199254740991 -- 2^53-1: beyond it, Lua cannot represent every integer
  local stored = redis.pcall('GET', key)
  if not stored and redis.call('PTTL', key) == -2 then -- GET alone does not show that, see lib/holder.lua
    return 0
  end
  local counter = type(stored) == 'string' and string.find(stored, '^[1-9]%d*$') and stored + 0
  if counter and counter < MAX_COUNTER and redis.call('PTTL', key) ~= -1 then
    return counter
  end
  if type(stored) == 'table' and not string.find(stored.err, 'WRONGTYPE', 1, true) then
    return 0, {err = stored.err .. " (command 'GET')"} -- A caught error has no line that would tell.
  end
  return 0, redis.error_reply('WRONGTYPE ' .. key .. ' holds no fencing counter, but the lock reserves this name')
end
