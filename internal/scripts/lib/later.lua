-- showsLaterGrant reports whether the node has granted the lock after it granted a lease that it now lacks.
-- Stale data cannot show that, so a replica may then refuse an extension: see lib/master.lua. owner is the
-- result of holder. key is the fencing counter. Without key and rule the result is false. The rules:
--
--   'by-counter'  number is the lease's fencing token, and a counter above it is a later grant
--   'by-owner'    the same, but a failed attempt may have raised the counter, so the lock must have an owner
--   'by-age'      the lease has no token to compare, and is at least number µs old. A writer must have the
--                 lock, and its counter, which is the time of its grant, must be more recent
local function showsLaterGrant(owner, key, rule, number)
  if not key or not rule then
    return false
  end
  local counter = readCounter(key)
  if rule == 'by-age' then
    local time = redis.call('TIME')
    local age = time[1] * 1000000 + time[2] - counter -- negative if the counter is ahead, and so is no time
    return owner and owner ~= '' and not isLease(owner) and age >= 0 and age < number + 0
  end
  if isLease(owner) then
    return counter >= number + 0 -- Readers raise no counter, so they follow the grant that has set it.
  end
  return counter > number + 0 and (owner or rule == 'by-counter')
end
