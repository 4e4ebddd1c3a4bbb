-- inspect_companion: tell whether a companion key would make the node reject a lock. It only reads.
--
-- KEYS  1 fencing counter   2 record of the last success
--
-- Returns 1, or the first error that an acquisition or Once would get.

--#include lib/counter.lua
--#include lib/success.lua

local _, err = readCounter(KEYS[1])
local _, _, foreign = readSuccess(KEYS[2])
return err or foreign or 1
