-- recognize: tell whether a key has the form of a lock, without returning its value.
--
-- KEYS  1 any key
-- ARGV  none that is read
--
-- Returns {1 or 0, the key's name as it has reached the server}. A lock expires, and is a string
-- with a token or a sorted set of readers. A large string is not read.

--#include lib/holder.lua
--#include lib/token.lua

local MAX_VALUE_LENGTH = 302 -- an owner of 255 bytes, '/', a UUID and '/completed'

-- read returns the answer of GET or ZRANGE, or nil if the key has another type.
local function read(command, ...)
  local answer = redis.pcall(command, ...)
  if type(answer) ~= 'table' or not answer.err then
    return answer
  end
  if not string.find(answer.err, 'WRONGTYPE', 1, true) then
    if command == 'GET' then -- Fail with the server's own error, on a line that names the command.
      return redis.call('GET', ...)
    end
    return redis.call('ZRANGE', ...)
  end
  return nil
end

local function hasLease(key)
  local members = read('ZRANGE', key, '-1', '-1')
  return members and isLease(members[1])
end

local function isLock(key)
  if redis.call('PTTL', key) < 0 then
    return false
  end
  -- TYPE and STRLEN are optional permissions. TYPE avoids errors, which Redis counts even if they are
  -- caught, and STRLEN saves work.
  local kind = redis.pcall('TYPE', key).ok
  if kind == 'zset' then
    return hasLease(key)
  elseif kind and kind ~= 'string' then
    return false
  end
  local length = redis.pcall('STRLEN', key)
  if type(length) == 'number' and length > MAX_VALUE_LENGTH then
    return false
  end
  local value = read('GET', key)
  if value then
    local token = string.gsub(value, '/completed$', '')
    return isToken(token)
  end
  return hasLease(key)
end

return {isLock(KEYS[1]) and 1 or 0, KEYS[1]}
