-- enqueue: add a process to the queue of waiters, or notify the next waiter if the lock is free.
--
-- KEYS  1 lock   2 queue of waiting processes, by the time when they began to wait
-- ARGV  1 entry of the process, see lib/queue.lua   2 what it has waited in µs   3 how long the queue
--       is to be kept, in ms   4 when it should try: see below   5 when it began to wait by its own
--       clock, in µs since 1970   6 its limit, if it waits for a permit (4 to 6 may be left out)
--   or  1 'pass-on', to notify the next waiter   2 the token that was released (may be left out)
--
-- Returns -2 if the process should try to get the lock. That depends on ARGV[4]:
--   'if-free'          the key is free, and no process has waited longer
--   'if-free-or-done'  the same, or a success has ended the lease: the notification of it was missed
--   'if-new'           the entry was not in the queue, and may have missed a notification. This is
--                      for a process whose lock the key alone does not show as free or held
-- Otherwise it returns the PTTL of the lock, or -1. The queue only decides which process is notified,
-- not which one gets the lock. If foreign data has the queue's name, the process polls.

--#include lib/queue.lua

local left = redis.call('PTTL', KEYS[1])
if ARGV[1] == 'pass-on' then
  local token = ARGV[2] or ''
  local permit = string.match(token, '^' .. PERMIT .. '(%d+):')
  if permit then
    --#include lib/permit.lua
    notifyOfPermit(KEYS[2], KEYS[1], tonumber(permit), token)
  elseif left == -2 then
    notify(KEYS[2], KEYS[1], token)
  end
  return left
end

--#include lib/enter.lua
local added, err = enter(KEYS[2], ARGV[1], ARGV[2], ARGV[3], ARGV[5], ARGV[6] and ARGV[6] + 0)
if ARGV[4] == 'if-new' then
  left = added == 1 and -2 or -1
elseif left == -2 and added and redis.call('ZRANGE', KEYS[2], '0', '0')[1] ~= ARGV[1] then
  left = -1 -- others have waited longer, and the release has notified one of them
elseif ARGV[4] == 'if-free-or-done' then
  --#include lib/token.lua
  local value = redis.pcall('GET', KEYS[1]) -- on miniredis, the key can have expired since PTTL
  if not value or type(value) == 'string' and string.sub(value, -10) == '/completed' and isToken(string.sub(value, 1, -11)) then
    left = -2
  end
end
return err or left
