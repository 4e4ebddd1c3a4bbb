-- refusalIn returns the refusal inside the wrappers of an answer of acquire.lua, or nil if that is no refusal.
local function refusalIn(answer)
  while type(answer) == 'table' and (answer[1] == 'epoch' or answer[1] == 'evicts') do
    answer = answer[3]
  end
  return type(answer) == 'table' and answer[1] == 'refused' and answer or nil
end
