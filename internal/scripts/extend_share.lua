-- extend_share: make a reader's lease end no earlier than the TTL from now. It never creates, shortens
-- or revives one. It writes whenever it finds the lease, so it also serves as confirm.lua does.
--
-- KEYS  1 lock
-- ARGV  1 token  2 TTL in ms, or 0   3 'none'   4 as for extend.lua (3 and 4 may be left out)
--
-- Returns 1 if the token has a lease, {'refused', PTTL, owner} if a writer has the lock, and 0 otherwise.
-- A stale request returns 'stale'.

--#include lib/holder.lua
--#include lib/leases.lua
--#include lib/master.lua

local now, last = readLeases(KEYS[1])
if not now then
  requireMaster(KEYS[1])
  return {'refused', redis.call('PTTL', KEYS[1]), holder(KEYS[1]) or ''}
end
local left = endOf(KEYS[1], ARGV[1]) - now
if left <= 0 then
  requireMaster(KEYS[1])
  return 0
end
if ARGV[4] and left < tonumber(ARGV[4]) then
  return 'stale'
end
-- A node whose memory is full accepts ZADD after a write that needs no memory.
redis.call('PEXPIRE', KEYS[1], format(last - now))
addLease(KEYS[1], now, last, ARGV[1], ARGV[2])
return 1
