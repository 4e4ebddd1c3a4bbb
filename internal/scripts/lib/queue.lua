-- The queue is a sorted set that expires. It has an entry for each waiting process, ordered by the
-- start of the wait. An entry is a letter and a channel:
--   p  PUBLISH. If there are no receivers, the process has ended.
--   c  PUBLISH on a Cluster. The receiver may be connected to another node, so the number of
--      receivers says nothing.
--
-- The score is the start of the wait in µs. That of a process which waits for one of n permits also
-- tells n, its limit: the start is rounded down to a multiple of MAX_LIMIT, and n - 0.5 is added. All
-- other scores are whole numbers, and stand for the limit 1.
--
-- These functions raise no error: a user without permissions for the queue can still release a lock.

local PERMIT = 'permit:' -- begins a notification about a permit other than 0: see lib/permit.lua
local MAX_LIMIT = 1024   -- of WithPermits
local WINDOW = 16        -- how many entries readQueue reads

local function isEntry(member)
  return string.find(member, '^[pc]distlock:wake:')
end

-- withLimits returns the entries in an answer of ZRANGE WITHSCORES. The field limits has the limit of
-- each entry.
local function withLimits(answer)
  local entries = {limits = {}}
  for i = 1, #answer, 2 do
    local score = answer[i + 1] + 0 -- see lib/leases.lua
    entries[#entries + 1] = answer[i]
    entries.limits[answer[i]] = score % 1 == 0.5 and score % MAX_LIMIT + 0.5 or 1
  end
  return entries
end

-- readQueue returns the first entries of the queue, or nil if the key holds foreign data. To bound
-- its time, it judges a long set by those members and the last one. If the queue cannot be read, the
-- second result is the error. With needsLimits, the entries are those of withLimits.
local function readQueue(key, needsLimits)
  local entries = redis.pcall('ZRANGE', key, '0', tostring(WINDOW - 1), unpack(needsLimits and {'WITHSCORES'} or {}))
  if entries.err and not string.find(entries.err, 'WRONGTYPE', 1, true) then
    return nil, {err = entries.err .. " (command 'ZRANGE')"} -- A caught error has no line that would tell.
  end
  if entries.err or redis.pcall('PTTL', key) == -1 then
    return nil
  end
  entries = needsLimits and withLimits(entries) or entries
  for _, member in ipairs(entries) do
    if not isEntry(member) then
      return nil
    end
  end
  if #entries == WINDOW and not isEntry(redis.pcall('ZRANGE', key, '-1', '-1')[1]) then
    return nil
  end
  return entries
end

-- tell removes entry, and tells its process that token has released lock. It returns whether the process
-- may have got the message.
local function tell(key, entry, lock, token)
  redis.pcall('ZREM', key, entry)
  local kind, channel = string.sub(entry, 1, 1), string.sub(entry, 2)
  local receivers = redis.pcall('PUBLISH', channel, token .. ' ' .. lock)
  return type(receivers) == 'number' and (receivers > 0 or kind == 'c')
end

-- notify tells the process that has waited longest that token has released lock, and removes its
-- entry. A process that does not get the lock then enqueues again. The entry own, if given, is
-- removed without a message. notify returns whether a process was notified.
local function notify(key, lock, token, own)
  local entries = readQueue(key)
  if not entries then
    return false
  end
  if own then
    redis.pcall('ZREM', key, own)
  end
  for _, entry in ipairs(entries) do
    if entry ~= own and tell(key, entry, lock, token) then
      return true
    end
  end
  return false
end

-- notifyAll notifies the processes in the queue, for a change that may end the wait of several.
local function notifyAll(key, lock, token, own)
  local MAX_NOTIFIED = 1000 -- bounds the script's time; further waiters poll
  for _ = 1, MAX_NOTIFIED do
    if not notify(key, lock, token, own) then
      return
    end
  end
end
