-- readDeciders answers the failover query, which is a word of the conditions. It tells what a master knows of
-- the Sentinels or the other masters, which can start a failover. info is its INFO replication. The queries are:
--
--   'ask-sentinels'        the number of its Sentinels. Lockers subscribe by pattern, so they are not counted
--   'ask-masters'          1 if most masters of its Cluster have left a ping unanswered for 3 s, and otherwise 0
--   'ask-masters-if-late'  the same if a replica lags, and otherwise 0. CLUSTER NODES costs much
--
-- The result is 0 without such a word, and a text if the server rejects the command.
local function readDeciders(conditions, info)
  local function ask(...)
    local isChecked, isAllowed = pcall(redis.acl_check_cmd, ...) -- A refused command would add to the ACL LOG.
    if isChecked and not isAllowed then
      return {err = 'the user may not call ' .. table.concat({...}, ' ', 1, 2)}
    end
    return redis.pcall(...)
  end

  local question = string.match(conditions, ' ask%-(%S+)')
  if question == 'sentinels' then
    local answer = ask('PUBSUB', 'NUMSUB', '__sentinel__:hello')
    return answer.err or answer[2] or 0
  end
  local isLate = string.find(info, ',lag=[2-9]') or string.find(info, ',lag=1%d')
  if question ~= 'masters' and not (question and isLate) then
    return 0
  end
  local nodes, time = ask('CLUSTER', 'NODES'), redis.pcall('TIME')
  if type(nodes) ~= 'string' or time.err then
    return time.err or nodes.err or ''
  end
  local SILENCE_MS = 3000
  local masters, silent, now = 0, 0, time[1] * 1000 + time[2] / 1000
  -- A line is 'ID ADDRESS FLAGS - PING PONG EPOCH LINK SLOTS'. Only a master with slots has a vote.
  for ping in string.gmatch(nodes, 'master%S* %- (%d+) %d+ %d+ %a+ %d') do
    masters = masters + 1
    silent = silent + (ping ~= '0' and now - ping > SILENCE_MS and 1 or 0)
  end
  return 2 * silent > masters and 1 or 0
end
