-- The last lines of a script that has extended a lease. With a failover guard, ARGV[7] is MinReplicas. A leader
-- may get no grant for weeks, so only its renewals can notice a further replica.
if ARGV[7] then
  --#include lib/replicas.lua
  local info = redis.pcall('INFO', 'replication') -- An error must not fail the extension.
  if type(info) == 'string' then
    noteReplicas(info, ARGV[7])
  end
end
return 1
