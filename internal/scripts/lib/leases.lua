-- A set of leases is a sorted set that expires with the last of them. Its members are tokens, see
-- isLease in lib/holder.lua, and its scores are their ends in ms. The set has a clock of its own: the
-- last end less the PTTL. So leases end as keys do, also after the key has moved to another server.
-- A millisecond that passes between PTTL and PEXPIRE sets that clock back, which is the safe side.
-- Scores are converted by adding 0, because tonumber of miniredis does not read an exponent.

local function format(number)
  return string.format('%.0f', number)
end

-- readLeases returns the time of the set and the end of its last lease, both 0 if the key is free. It
-- returns nil if the key holds something else.
local function readLeases(key)
  local left = redis.call('PTTL', key)
  if left == -2 then
    return 0, 0
  end
  local last = redis.pcall('ZRANGE', key, '-1', '-1', 'WITHSCORES')
  if last.err and not string.find(last.err, 'WRONGTYPE', 1, true) then
    redis.call('ZRANGE', key, '-1', '-1') -- fails the script with the server's own error
  end
  if left >= 0 and isLease(last[1]) then
    return last[2] - left, last[2] + 0
  end
end

-- endOf returns when the lease of token ends, or minus infinity if the set has none. The time of a set
-- can be negative, after a server's clock was set back.
local function endOf(key, token)
  local score = redis.call('ZSCORE', key, token)
  return score and score + 0 or -math.huge
end

-- addLease makes the lease of token, which is new or still runs, last for at least ttl ms. now and last
-- are the results of readLeases. It removes a few leases that have ended, so the set does not grow.
local function addLease(key, now, last, token, ttl)
  local ends = now + ttl
  redis.call('ZADD', key, format(math.max(ends, endOf(key, token))), token)
  if ends > last and type(redis.pcall('PEXPIRE', key, ttl)) == 'table' then
    if redis.call('PTTL', key) == -1 then
      redis.call('DEL', key) -- The set is new. Without an expiry, it would keep all other processes out for ever.
    end
    redis.call('PEXPIRE', key, ttl) -- fails the script with the server's own error
  end
  local first = redis.call('ZRANGE', key, '0', '3', 'WITHSCORES')
  for i = 1, #first, 2 do
    if first[i + 1] + 0 <= now and first[i] ~= token and isLease(first[i]) then
      redis.call('ZREM', key, first[i])
    end
  end
end

-- dropLease removes token from the set. It returns whether its lease was still running, and whether the
-- key is gone because no other one is.
local function dropLease(key, now, token)
  local running = endOf(key, token) > now
  local top = redis.call('ZRANGE', key, '-2', '-1', 'WITHSCORES')
  if top[#top - 1] ~= token then
    if running then
      redis.call('ZREM', key, token)
    end
    return running, false
  end
  local rest = #top == 4 and top[2] - now or 0
  if rest <= 0 then
    redis.call('DEL', key)
    return running, true
  end
  redis.call('ZREM', key, token)
  redis.call('PEXPIRE', key, format(rest))
  return running, false
end
