-- extend_share: make a reader's lease end no earlier than the TTL from now. It never creates, shortens
-- or revives one. It writes whenever it finds the lease, so it also serves as confirm.lua does.
--
-- KEYS  1 lock
-- ARGV  1 token  2 TTL in ms, or 0
--
-- Returns 1 if the token has a lease, {'refused', PTTL, owner} if a writer has the lock, and 0 otherwise.

--#include lib/holder.lua
--#include lib/leases.lua

local now, last = readLeases(KEYS[1])
if not now then
  return {'refused', redis.call('PTTL', KEYS[1]), holder(KEYS[1]) or ''}
end
if endOf(KEYS[1], ARGV[1]) <= now then
  return 0
end
-- A node whose memory is full accepts ZADD after a write that needs no memory.
redis.call('PEXPIRE', KEYS[1], format(last - now))
addLease(KEYS[1], now, last, ARGV[1], ARGV[2])
return 1
