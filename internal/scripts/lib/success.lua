--#include lib/retention.lua
--#include lib/token.lua

-- readSuccess returns the token of the last run that succeeded, and the age of that record in ms, or
-- -1 if it is unknown. A record is a token that expires. If the key holds anything else,
-- the third result is an error reply.
local function readSuccess(key)
  local MAX_SET_BACK_MS = 1000 -- if the node's clock was set back further, the age is unknown
  local left = redis.call('PTTL', key)
  if left == -2 then
    return nil, -1
  end
  local token = left >= 0 and redis.pcall('GET', key)
  if type(token) == 'string' and isToken(token) then
    local age = SUCCESS_RETENTION_MS - left
    return token, age < -MAX_SET_BACK_MS and -1 or math.max(age, 0)
  end
  return nil, -1, redis.error_reply('WRONGTYPE ' .. key .. ' holds no record of a success, but Once reserves this name')
end

-- recordSuccess records the success of a token, unless the key has that record or foreign data.
local function recordSuccess(key, token)
  local last, _, foreign = readSuccess(key)
  if last ~= token and not foreign then
    local life = string.format('%.0f', SUCCESS_RETENTION_MS)
    redis.call('PEXPIRE', key, life) -- lets the SET through if the node's memory is full, see complete.lua
    redis.call('SET', key, token, 'PX', life)
  end
end
