-- rehearse: if the lock is free, write to it and leave it free. A WAIT on this connection then shows whether
-- replicas would confirm a grant, and no other caller sees an owner meanwhile.
--
-- KEYS  1 lock, or a reader's tombstone
-- ARGV  1 token  2 TTL in ms
--
-- Returns 1 if it has written, and 0 if the key exists.

if redis.call('EXISTS', KEYS[1]) == 1 then
  return 0
end
redis.call('SET', KEYS[1], ARGV[1], 'PX', ARGV[2])
return redis.call('DEL', KEYS[1])
