-- inspect_companion: tell whether a companion key would make the node reject a lock. It only reads.
--
-- KEYS  1 fencing counter   2 record of the last success (optional)
--
-- Returns 1, or the first error that an acquisition or Once would get.

--#include lib/counter.lua
--#include lib/success.lua

local _, err = readCounter(KEYS[1])
if err or not KEYS[2] then
  return err or 1
end
local _, _, foreign = readSuccess(KEYS[2])
return foreign or 1
