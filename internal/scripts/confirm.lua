-- confirm: find what an earlier script wrote, and write again, so that a WAIT on this connection
-- covers both. It never creates or shortens a key.
--
-- KEYS  1 lock, fencing counter or record of a success
-- ARGV  1 the value that it must have   2 the least time that it must last, in ms
--
-- Returns 1 if the key has the value, and 0 otherwise.

local left = redis.call('PTTL', KEYS[1])
if left <= 0 or redis.pcall('GET', KEYS[1]) ~= ARGV[1] then
  --#include lib/holder.lua
  holder(KEYS[1]) -- fails the script if the server refuses GET
  --#include lib/master.lua
  requireMaster(KEYS[1])
  return 0
end
return redis.call('PEXPIRE', KEYS[1], string.format('%.0f', math.max(left, tonumber(ARGV[2]))))
