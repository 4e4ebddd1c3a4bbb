-- inspect_companion: tell whether a companion key would make the node reject a lock. It only reads.
--
-- KEYS  1 fencing counter, or record of the last success
-- ARGV  1 'need-success' for the record, or 'none'
--
-- Returns 1, or the error that an acquisition or Once would get.

--#include lib/counter.lua
--#include lib/success.lua

if ARGV[1] == 'need-success' then
  local _, _, foreign = readSuccess(KEYS[1])
  return foreign or 1
end
local _, err = readCounter(KEYS[1])
return err or 1
