-- success: write or read the record of the last success. It follows complete.lua and inspect.lua
-- while a Cluster moves the slot.
--
-- KEYS  1 record of the last success
-- ARGV  1 token of a run that succeeded, or 'none' to read only
--
-- A write returns 1, and leaves foreign data alone. A read returns the ms since the last success or
-- -1, and fails on foreign data.

--#include lib/success.lua

if ARGV[1] ~= 'none' then
  recordSuccess(KEYS[1], ARGV[1])
  return 1
end
local _, age, foreign = readSuccess(KEYS[1])
return foreign or age
