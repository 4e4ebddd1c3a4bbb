-- outwait: contend for a lock whose holder the caller has seen, unless the server has lost that holder's key. A release, a
-- DEL and an expiry leave the fencing counter as it is. A loss of data takes it away or sets it back: see recovery.Sighting.
--
-- KEYS  those of contend, with the fencing counter; and then the tombstone of the holder
-- ARGV  those of contend, without any guard; and then three: the holder's token, and the value and the expiry that the
--       counter has had beside it, or 0 and 0
--
-- Returns {'vanished'} if the holder may still be working although its key is gone, with the wrapper of lib/epoch.lua. Any
-- other answer is that of contend. A refusal has the counter's value and its expiry in Unix ms as its fields 5 and 6.

local token, seenCounter, seenExpiry = unpack(ARGV, #ARGV - 2)
local hasTerms = #ARGV == 4 + 5 + 3 -- of acquire, of contend and of this script; a server without the recovery gets none
local terms = hasTerms and ARGV[4]

local time = redis.call('TIME')
local counter = tonumber(redis.pcall('GET', KEYS[3])) or 0 -- contend reports foreign data
local expiry = time[1] * 1000 + math.floor(time[2] / 1000) + redis.call('PTTL', KEYS[3])
local TOLERANCE_MS = 100 -- PTTL and TIME do not read the clock at the same moment.
local isSetBack = counter < seenCounter + 0 or counter > 0 and counter == seenCounter + 0 and expiry < seenExpiry - TOLERANCE_MS

-- Most attempts of a standby neither join the queue nor look for evictions. Their refusal needs fewer commands than that of contend.
local isPlain = ARGV[#ARGV - 7] == 'none' and not string.find(terms or '', ' evictions$')
local isHeld = (isPlain or isSetBack) and redis.pcall('GET', KEYS[1]) == token
local answer
if isHeld and isPlain then
  answer = {'refused', redis.call('PTTL', KEYS[1]), token, 'none', counter, expiry}
elseif isSetBack and not isHeld and redis.call('EXISTS', KEYS[#KEYS]) == 0 then
  answer = {'vanished'} -- A holder that has stopped leaves a tombstone when it tries to release the lost key.
end
if answer then
  local epoch, isPaused
  if terms then
    --#include lib/stamp.lua
  end
  --#include lib/master.lua
  requireMaster(KEYS[2])
  return epoch and {'epoch', epoch, answer} or answer
end

local function contend(KEYS, ARGV)
  --#include contend.lua
end

answer = contend({unpack(KEYS, 1, #KEYS - 1)}, {unpack(ARGV, 1, #ARGV - 3)})
--#include lib/refusal.lua
local refusal = refusalIn(answer)
if refusal then
  refusal[4], refusal[5], refusal[6] = refusal[4] or 'none', counter, expiry
end
return answer
