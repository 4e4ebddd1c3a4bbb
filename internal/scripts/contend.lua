-- contend: acquire the lock, or else join the queue of its waiters, in one atomic step.
--
-- KEYS  those of acquire, and then the queue of waiters
-- ARGV  those of acquire, and then five: the entry of the process, what it has waited, how long the queue
--       is to be kept and when it began to wait, all as for enqueue; and 'yield' or 'none'. If all five
--       are 'none', the process does not join the queue
--
-- Returns what acquire does. A refusal has 'queued' as its fourth field if the process is in the queue.
-- A success of Once is never released, so the script queues no process behind it.
--
-- With 'yield', the process is queued also if the lock is free and others are waiting: the last release has
-- notified one, whose request is on its way. The answer is then {'yielded', how many wait, up to 16}.

local function acquire(KEYS, ARGV)
  --#include acquire.lua
end

--#include lib/queue.lua
--#include lib/enter.lua

local queue = KEYS[#KEYS]
local entry, waited, keep, began, mode = unpack(ARGV, #ARGV - 4)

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

local answer = acquire({unpack(KEYS, 1, #KEYS - 1)}, {unpack(ARGV, 1, #ARGV - 5)})
--#include lib/refusal.lua
local refusal = entry ~= 'none' and refusalIn(answer)
if refusal and string.sub(refusal[3], -10) ~= '/completed' and joins() then
  refusal[4] = 'queued'
end
return answer
