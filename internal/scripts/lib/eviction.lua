-- Notes the policy of a server that has evicted keys and would do so again. That costs as much as a lock, so scripts do
-- it only for a key that is missing, or when they are asked to.

--#include lib/run.lua

local isChecked, isAllowed = pcall(redis.acl_check_cmd, 'INFO', 'stats') -- A refused command would add to the ACL LOG.
if (isAllowed or not isChecked) and infoField(redis.pcall('INFO', 'stats'), '\nevicted_keys:', '^[1-9]') then
  local info = redis.pcall('INFO', 'memory')
  local policy = infoField(info, '\nmaxmemory_policy:', '^[%w-]+')
  if policy and policy ~= 'noeviction' and not infoField(info, '\nmaxmemory:', '^0') then
    notes = notes or {}
    notes.evicts = policy
  end
end
