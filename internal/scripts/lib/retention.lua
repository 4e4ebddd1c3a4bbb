-- How long a fencing counter outlives its lease: more than the two bounds in lib/raise.lua together.
local FENCE_RETENTION_MS = 6300000
-- How long the record of a success is kept. All versions compute a record's age from this number.
local SUCCESS_RETENTION_MS = 6300000
