-- start_guard: start the failover guard on a master whose INFO counts replicas, but lists none. Only WAIT can
-- show whether those are replicas that a service hides, or the connections of a slot migration.
--
-- KEYS  1 marker
-- ARGV  1 'none' for the first run, which WAIT follows; then the answer of that run
--
-- The first run writes the marker unchanged, and returns the master's id. The second starts the guard if it has
-- reached the same master, and returns 1 if the guard has started.

--#include lib/marker.lua

local now, _, marker, err = readMarker(KEYS[1])
if err then
  return err
end
if ARGV[1] == 'none' then
  writeMarker(KEYS[1], marker.id, marker.since, marker.guard)
  return marker.nextID or marker.id
end
if marker.id == 'none' and marker.nextID == ARGV[1] then
  writeMarker(KEYS[1], marker.nextID, now, marker.guard)
  return 1
end
return marker.isValid and 1 or 0
