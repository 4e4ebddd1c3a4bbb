-- SCRIPT: the script of that name, in the frame that all of them have. A script may note what it finds out about the
-- server. Its answer then comes in an envelope, unless it is an error:
--
--   {'noted', answer,
--    notes.epoch     the report of lib/epoch.lua, or 0
--    notes.evicts    the policy by which the server evicts keys, or '': see lib/eviction.lua
--    notes.clock     the server's clock in µs if it doubts the hint for a fencing token, or 0: see lib/raise.lua
--    notes.replicas  their number if the failover guard does not protect with so many, or 0: see lib/replicas.lua}
--
-- A healthy server gives no cause for a note, so the usual answer has no envelope, and notes stays nil.
local notes

local function script(KEYS, ARGV)
  --#include SCRIPT.lua
end

local answer = script(KEYS, ARGV)
if notes and not (type(answer) == 'table' and answer.err) then
  return {'noted', answer, notes.epoch or 0, notes.evicts or '', notes.clock or 0, notes.replicas or 0}
end
return answer
