-- notifyOfPermit is notify for a permit other than 0, which a process with a smaller limit cannot use.
-- token begins with PERMIT, the permit's number and a colon.
--
-- It notifies the first process whose limit admits the permit, and leaves those with smaller limits in
-- the queue. Of the entries that tell no limit, it also notifies the first that it passes, because that
-- may be an earlier version with any limit.
--
-- If it finds neither, it notifies the first process all the same. A waiter that was told of another
-- permit may take this one instead, and so leave free a permit that the first process can use.
local function notifyOfPermit(key, lock, token, own)
  local MAX_SEARCHED = 1000 -- bounds the script's time; further waiters poll
  local permit = tonumber(string.match(token, '^' .. PERMIT .. '(%d+):') or 0) -- earlier versions name none
  local entries = readQueue(key, true)
  if not entries then
    return false
  end
  if own then
    redis.pcall('ZREM', key, own)
  end
  local toldUnknown = false

  local function search(part)
    for _, entry in ipairs(part) do
      local limit = part.limits[entry]
      if entry ~= own and isEntry(entry) then
        if limit == 0 then
          toldUnknown = toldUnknown or tell(key, entry, lock, token)
        elseif limit > permit and tell(key, entry, lock, token) then
          return true
        end
      end
    end
    return false
  end

  if search(entries) then
    return true
  end
  if #entries == WINDOW and search(withLimits(redis.pcall('ZRANGE', key, '0', tostring(MAX_SEARCHED - 1), 'WITHSCORES'))) then
    return true
  end
  if toldUnknown then
    return true
  end
  for _, entry in ipairs(entries) do
    local limit = entries.limits[entry]
    if entry ~= own and limit > 0 and limit <= permit and tell(key, entry, lock, token) then
      return true
    end
  end
  return false
end
