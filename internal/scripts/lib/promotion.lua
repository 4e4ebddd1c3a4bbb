-- readPromotion returns the master_replid in an answer of INFO replication if a promotion has made the server a master, and
-- otherwise nil. Only a promotion keeps the earlier id as master_replid2. A first replica, a backup and the end of the
-- backlog also change the id, but clear that field.
local function readPromotion(info)
  local isPromoted = infoField(info, 'role:', '^master') and infoField(info, 'master_replid2:', '^0*[1-9a-f]')
  return isPromoted and infoField(info, 'master_replid:', '^%w+')
end
