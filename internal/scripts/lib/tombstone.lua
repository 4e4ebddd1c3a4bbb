-- bury leaves a tombstone for ttl ms: an empty string that expires. Foreign data under that name
-- stays as it is, and serves as well, because acquire.lua only asks whether the key exists.
local function bury(key, ttl)
  local left = redis.call('PTTL', key)
  if left == -2 then
    -- A node whose memory is full refuses a script whose first write needs memory, but lets one
    -- continue that began with a deletion.
    redis.call('DEL', key)
    redis.call('SET', key, '', 'PX', ttl)
  elseif left >= 0 and redis.pcall('GET', key) == '' then
    redis.call('PEXPIRE', key, ttl)
  end
end
