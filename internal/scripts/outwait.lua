-- outwait: contend for a lock whose holder the caller has seen, unless the server has lost that holder's key. A release, a
-- DEL and an expiry leave the fencing counter as it is. A loss of data takes it away or sets it back: see recovery.Sighting.
--
-- KEYS  those of contend, with the fencing counter; and then the tombstone of the holder
-- ARGV  1 to 13 those of contend, with no guard but the recovery   14 the holder's token
--       15 and 16 the value and the expiry that the counter has had beside it, or 0 and 0
--
-- Returns {'vanished'} if the holder may still be working although its key is gone. Any other answer is that of contend.
-- A refusal has the counter's value and its expiry in Unix ms as its fields 5 and 6.

local conditions, token, seenCounter, seenExpiry = ARGV[4], unpack(ARGV, 14, 16)

local time = redis.call('TIME')
local counter = tonumber(redis.pcall('GET', KEYS[3])) or 0 -- contend reports foreign data
local expiry = time[1] * 1000 + math.floor(time[2] / 1000) + redis.call('PTTL', KEYS[3])
local TOLERANCE_MS = 100 -- PTTL and TIME do not read the clock at the same moment.
local isSetBack = counter < seenCounter + 0 or counter > 0 and counter == seenCounter + 0 and expiry < seenExpiry - TOLERANCE_MS

-- Most attempts of a standby neither join the queue nor look for evictions. Their refusal needs fewer commands than that of contend.
local isPlain = ARGV[9] == 'none' and not string.find(conditions, 'evictions', 1, true)
local isHeld = (isPlain or isSetBack) and redis.pcall('GET', KEYS[1]) == token
local answer
if isHeld and isPlain then
  answer = {'refused', redis.call('PTTL', KEYS[1]), token, 'none', counter, expiry}
elseif isSetBack and not isHeld and redis.call('EXISTS', KEYS[#KEYS]) == 0 then
  answer = {'vanished'} -- A holder that has stopped leaves a tombstone when it tries to release the lost key.
end
if answer then
  local isPaused
  if conditions ~= 'none' then
    --#include lib/stamp.lua
  end
  --#include lib/master.lua
  requireMaster(KEYS[2])
  return answer
end

local function contend(KEYS)
  --#include contend.lua
end

answer = contend({unpack(KEYS, 1, #KEYS - 1)})
if type(answer) == 'table' and answer[1] == 'refused' then
  answer[4], answer[5], answer[6] = answer[4] or 'none', counter, expiry
end
return answer
