-- infoField returns what pattern captures behind name in an answer of INFO, or nil. It finds the name as plain text,
-- because trying a pattern at each position costs as much as INFO itself.
local function infoField(info, name, pattern)
  local at = type(info) == 'string' and string.find(info, name, 1, true)
  return at and string.match(info, pattern, at + #name) or nil
end

-- readRun returns the run_id and the uptime in s from an answer of INFO server. Each is nil if it is missing.
local function readRun(info)
  return infoField(info, 'run_id:', '^%w+'), tonumber(infoField(info, 'uptime_in_seconds:', '^%-?%d+') or '')
end
