-- extend_share: make a reader's lease end no earlier than the TTL from now. It never creates, shortens
-- or revives one. It writes whenever it finds the lease, so it also serves as confirm.lua does.
--
-- KEYS  1 lock   2 fencing counter of the writers, which is only read (may be left out)
-- ARGV  1 token  2 TTL in ms, or 0   3 'none'   4 to 7 as for extend.lua (3 to 7 may be left out)
--
-- Returns 1 if the token has a lease, {'refused', PTTL, owner} if a writer has the lock, and 0 otherwise.
-- A stale request returns 'stale'.

--#include lib/holder.lua
--#include lib/leases.lua
--#include lib/master.lua

local now, last = readLeases(KEYS[1])
if not now then
  --#include lib/counter.lua
  --#include lib/later.lua
  local owner = holder(KEYS[1])
  if not showsLaterGrant(owner, KEYS[2], ARGV[5], ARGV[6]) then
    requireMaster(KEYS[1])
  end
  --#include lib/eviction.lua
  return {'refused', redis.call('PTTL', KEYS[1]), owner or ''}
end
local left = endOf(KEYS[1], ARGV[1]) - now
if left <= 0 then
  requireMaster(KEYS[1])
  --#include lib/eviction.lua
  return 0
end
if ARGV[4] and ARGV[4] ~= 'none' and left < tonumber(ARGV[4]) then
  return 'stale'
end
-- A node whose memory is full accepts ZADD after a write that needs no memory.
redis.call('PEXPIRE', KEYS[1], format(last - now))
addLease(KEYS[1], now, last, ARGV[1], ARGV[2])
--#include lib/extended.lua
