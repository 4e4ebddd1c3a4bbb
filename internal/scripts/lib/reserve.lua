-- reserve gives the readers that wait for a lock their turn, after a writer has deleted it. The lock's
-- key becomes a set of leases with their tokens: no writer gets it, and share.lua admits them although
-- writers wait. A reader that does not come costs RESERVATION_MS once. It returns whether any wait.
local function reserve(lock, waiting)
  local RESERVATION_MS = 1000 -- a waiting reader asks at least twice in this time
  local MAX_RESERVED = 1000 -- bounds the script's time
  local now = readLeases(waiting)
  if not now then
    return false
  end
  redis.call('PEXPIRE', lock, format(RESERVATION_MS)) -- If this is refused, fail before the key exists.
  local reserved = false
  local waiters = redis.call('ZRANGE', waiting, format(-MAX_RESERVED), '-1', 'WITHSCORES')
  for i = 1, #waiters, 2 do
    if waiters[i + 1] + 0 > now and isLease(waiters[i]) then
      redis.call('ZADD', lock, format(RESERVATION_MS), waiters[i])
      reserved = true
    end
  end
  if reserved then
    redis.call('PEXPIRE', lock, format(RESERVATION_MS))
    redis.call('DEL', waiting)
  end
  return reserved
end
