// Package twin simulates a Redis node for runs in virtual time. It runs Lua scripts with gopher-lua,
// and has the commands that distlock's scripts and the faults use. Differential tests compare it
// with miniredis and redis-server.
//
// A [Node] has no goroutine or clock. The caller makes one call at a time and passes the time by the
// node's clock, so the replies depend only on the calls. [Client] connects a go-redis client to a
// node without a socket. Use miniredis or package redistest for tests of clients or connections.
//
// # Lua
//
// tonumber, tostring and string.format convert numbers as Redis does. Operators do not: '010' + 0
// is 8, and .. prints a large number without an exponent. A script that depends on either fails the
// differential test with redis-server.
//
// # Replication
//
// A node is always a master, and copies nothing. The caller sets what it shows of its replicas and
// Sentinels, and makes a failover with [Node.Successor].
//
// # Clocks
//
// The time of a call is the node's reading of its wall clock. The caller simulates an offset, a
// drift or a jump by passing what such a clock would show. Deadlines are absolute, as in Redis. A
// jump forward expires keys. A jump backward lengthens leases, reduces the uptime, even below zero,
// and restores keys that had expired but that no command had accessed since.
//
// # Differences between Redis 7.0 and miniredis 2.40
//
// The simulation follows Redis:
//
//   - A key exists through the millisecond of its deadline, where its PTTL is 0. On miniredis it
//     expires at the deadline.
//   - A deadline is a whole millisecond of the wall clock. miniredis counts TTLs down in
//     nanoseconds: a PTTL may be one less, and a clock that jumps back does not change TTLs.
//   - An error of redis.call ends with the script and the line of the call.
//   - Lua's tonumber accepts what C's strtod does. The Lua of miniredis does not read "1e3", numbers
//     of 2^63 or more, "inf", "nan" and hexadecimal fractions.
//   - A script sent by EVAL is cached even if it failed.
//   - A round score is printed as 900000000. miniredis prints 9e+8.
//   - INFO has a server section with run_id and uptime_in_seconds.
package twin
