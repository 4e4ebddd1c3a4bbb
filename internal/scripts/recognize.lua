-- recognize: tell whether a key has the form of a lock, without returning other data.
--
-- KEYS  1 any key   2 its fencing counter   3 its record of the last success; 2 and 3 may be left out
-- ARGV  none that is read
--
-- Returns {1 or 0, the key's name as it has reached the server}. A lock expires, and is a string
-- with a token or a sorted set of readers. A large string is not read. If all three keys are given and
-- the lock is a string, the answer is that of inspect.lua instead.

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

-- isLock tells whether a key that expires is a lock. If the lock is a string, its value follows.
local function isLock(key)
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
    return isToken(token), value
  end
  return hasLease(key)
end

local left = redis.call('PTTL', KEYS[1])
if left < 0 then
  return {0, KEYS[1]}
end
local found, owner = isLock(KEYS[1])
if not (found and owner and KEYS[3]) then
  return {found and 1 or 0, KEYS[1]}
end
--#include lib/success.lua
local _, since = readSuccess(KEYS[3])
local counter = tonumber(redis.pcall('GET', KEYS[2])) or 0
return {owner, left, counter, since}
