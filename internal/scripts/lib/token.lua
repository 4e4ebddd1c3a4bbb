-- isToken reports whether text is a UUID, or a name, '/' and a UUID.
local function isToken(text)
  local UUID = '%x%x%x%x%x%x%x%x%-%x%x%x%x%-%x%x%x%x%-%x%x%x%x%-%x%x%x%x%x%x%x%x%x%x%x%x$'
  return string.find(text, '^' .. UUID) or string.find(text, '^[^ ]+/' .. UUID)
end
