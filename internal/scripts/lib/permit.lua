-- notifyOfPermit is notify for a permit other than 0, which a process with a smaller limit cannot use.
-- token begins with PERMIT, the permit's number and a colon.
--
-- It notifies the first process whose limit admits the permit, and leaves those with smaller limits in
-- the queue. If it finds none, it notifies the first process all the same. A waiter that was told of another
-- permit may take this one instead, and so leave free a permit that the first process can use.
local function notifyOfPermit(key, lock, permit, token, own)
  local MAX_SEARCHED = 1000 -- bounds the script's time; further waiters poll
  local entries = readQueue(key, true)
  if not entries then
    return false
  end
  if own then
    redis.pcall('ZREM', key, own)
  end

  -- tellFirst notifies the first process of part that can, or cannot, use the permit.
  local function tellFirst(part, canUse)
    for _, entry in ipairs(part) do
      if entry ~= own and isEntry(entry) and (part.limits[entry] > permit) == canUse and tell(key, entry, lock, token) then
        return true
      end
    end
    return false
  end

  if tellFirst(entries, true) then
    return true
  end
  if #entries == WINDOW and tellFirst(withLimits(redis.pcall('ZRANGE', key, '0', tostring(MAX_SEARCHED - 1), 'WITHSCORES')), true) then
    return true
  end
  return tellFirst(entries, false)
end
