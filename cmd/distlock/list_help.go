package main

const listUsage = `Examples:
  distlock list --node redis.example.com:6379 --prefix myapp:
  distlock list --node redis.example.com:6379 --all

Usage:
  distlock list --node URL --prefix PREFIX [options]
  distlock list --node URL --all [options]`

const listDescription = `Exit codes:
  0   the list was printed, even if it is empty
  64  usage: a flag is missing or wrong
  69  unavailable: too few servers answered, or they rejected the request

States:
  held       one holder has the key on a majority of the servers
  shared     readers have the key; see run --shared
  completed  a job of run --once has succeeded, and its period is not over

  A semaphore has one line, which names the holder of its lowest held permit.

What counts as a lock:
  With --prefix, each key that expires and holds a UUID counts as a lock.

  With --all, the UUID must also have the marks that distlock puts into its
  tokens, so that sessions and similar data are left out. Data of the form
  name/UUID has those marks by chance once in 32,768 keys. A lock with neither a
  holder's name nor a fencing token has too few marks. Such locks are not
  listed, but their number is printed on standard error.

  The locks of other libraries, such as redsync, are left out, because they look
  like any other data. distlock status shows such a lock if you know its key.

  list scans all keys of the servers, so it takes longer on a large database.
  With --all, the Redis user must be allowed to read all keys.

JSON:
  The output is an array with an object for each lock. Its fields mean the same
  as in distlock status. Each object has:
    key, state, locked, completed, owner, token, fencing_token, remaining_ms
  It has these fields if they apply:
    readers           the number of readers of a shared lock
    held_permits      the numbers of the held permits of a semaphore, unless
                      only permit 0 is held
    since_success_ms  the time since a job of --once last succeeded

  Unlike the column STATE, the field state is always held. Use completed,
  readers and held_permits to tell the kinds of lock apart.

See also:
  distlock help connecting  addresses, passwords and TLS`
