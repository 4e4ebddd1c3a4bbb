-- enter adds entry to the queue, and keeps the queue for keep ms. The process has waited for waited µs,
-- and by its own clock since began, which may be nil. enter returns 1 if the entry is new, and 0 if it
-- was there. It returns nil if the key holds foreign data, and nil and an error reply without permission.
--
-- limit is nil unless the process waits for one of so many permits. An entry that had a smaller limit
-- counts as new, because a release may have passed it over. That is seen only among the entries that
-- readQueue reads; a process further back finds such a permit with its next poll.
local function enter(queue, entry, waited, keep, began, limit)
  local entries, err = readQueue(queue, limit)
  if not entries then
    return nil, err
  end
  local time = redis.call('TIME')
  local since = time[1] * 1000000 + time[2] - waited
  -- The process's own time is the same on all nodes of a quorum, so they notify the same process. A wrong
  -- clock may change the order only a little.
  local MAX_SKEW = 20000
  if began and math.abs(began - since) <= MAX_SKEW then
    since = tonumber(began)
  end
  local score = string.format('%.0f', since)
  if limit then -- see lib/queue.lua
    score = string.format('%.0f', since - since % MAX_LIMIT + limit - 1) .. '.5'
  end
  local added = redis.call('ZADD', queue, score, entry)
  if limit and (entries.limits[entry] or limit) < limit then
    added = 1
  end
  if redis.call('PTTL', queue) < tonumber(keep) then
    local expiry = redis.pcall('PEXPIRE', queue, keep)
    if type(expiry) == 'table' then -- no permission: a new queue would stay for ever
      redis.pcall('ZREM', queue, entry)
      return nil, expiry
    end
  end
  return added
end
