--#include lib/run.lua

-- withEviction returns answer, or {'evicts', the policy, answer} if the server has evicted keys and would do so again.
-- That costs as much as a lock, so scripts call it only for a key that is missing, or when they are asked to.
local function withEviction(answer)
  local isChecked, isAllowed = pcall(redis.acl_check_cmd, 'INFO', 'stats') -- A refused command would add to the ACL LOG.
  if isChecked and not isAllowed then
    return answer
  end
  if not infoField(redis.pcall('INFO', 'stats'), '\nevicted_keys:', '^[1-9]') then
    return answer
  end
  local info = redis.pcall('INFO', 'memory')
  local policy = infoField(info, '\nmaxmemory_policy:', '^[%w-]+')
  if not policy or policy == 'noeviction' or infoField(info, '\nmaxmemory:', '^0') then
    return answer
  end
  return {'evicts', policy, answer}
end
