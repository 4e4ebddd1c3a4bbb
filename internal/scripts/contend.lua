-- contend: acquire the lock, or else join the queue of its waiters, in one atomic step.
--
-- KEYS  those of acquire, and then the queue of waiters
-- ARGV  1 to 8 those of acquire   9 the entry of the process   10 what it has waited   11 how long the queue is to
--       be kept   12 when it began to wait, all as for enqueue   13 'yield' or 'none'
--       If 9 to 13 are 'none', the process does not join the queue
--
-- Returns what acquire does. A refusal has 'queued' as its fourth field if the process is in the queue.
-- A success of Once is never released, so the script queues no process behind it.
--
-- With 'yield', the process is queued also if the lock is free and others are waiting: the last release has
-- notified one, whose request is on its way. The answer is then {'yielded', how many wait, up to 16}.

local function acquire(KEYS)
  --#include acquire.lua
end

--#include lib/queue.lua
--#include lib/enter.lua

local queue = KEYS[#KEYS]
local entry, waited, keep, began, mode = unpack(ARGV, 9, 13)

local function joins()
  local ran, added = pcall(enter, queue, entry, waited, keep, began) -- the queue's errors fail no lock
  return ran and added
end

if mode == 'yield' and redis.call('EXISTS', KEYS[1]) == 0 then
  local waiting = readQueue(queue) or {}
  if waiting[1] and waiting[1] ~= entry and joins() then
    return {'yielded', #waiting}
  end
end

local answer = acquire({unpack(KEYS, 1, #KEYS - 1)})
local isRefusal = type(answer) == 'table' and answer[1] == 'refused'
if isRefusal and entry ~= 'none' and string.sub(answer[3], -10) ~= '/completed' and joins() then
  answer[4] = 'queued'
end
return answer
