// Package transport delivers a script to its server through a program's go-redis client, and says
// whether it may have run: see [Delivery]. It resends a request if a connection breaks or hangs, so
// each script must be safe to run more than once. What a script means is for package node to know.
//
// Each server has a queue, which is called a [lane], also behind a Cluster or a Ring. Requests
// leave it in pipelines, and a pipeline in flight is called a flight. Four decisions say when, and
// none of them refuses a request. Only a full queue does.
//
//   - Whose turn is it? Renewals go first, and other requests by age. An attempt that is short of
//     time lets others pass (order.go), and early renewals go last (early.go).
//   - How many requests may be in flight? As many as the server answers in a part of their time.
//     That concurrency limit is called the window (package window).
//   - May a flight leave now, and how long may it be? That depends on the window and the other
//     flights (package admit).
//   - What if an answer is overdue? The queue waits, and probes look for a connection that works
//     (package probe).
//
// The three packages are pure. The lane gathers their facts and acts on the results, in answer.go,
// admit.go and probe.go. The files in testdata show their decisions, one event after the other.
//
// A pipeline has the context of its first request, so it carries none whose keys a hook may name
// differently (hooks.go).
//
// A timeout bounds only how long a caller waits (deadline.go). Flights call go-redis with a context
// that is never cancelled, so dials, logins and requests go on under the client's own settings, and
// a late answer is still delivered. The only exceptions are the PING that makes room for a probe,
// and the last resort (last_resort.go). Only the polling for restarts bypasses the lanes
// (aside.go).
//
// This is the only internal package that holds a client of go-redis. The others use a [Client]
// (client.go). design/go-redis.md lists what it relies on inside go-redis, and design/transport.md
// has the rejected alternatives.
//
// # Words
//
//   - An attempt is the request that asks for a lock. A renewal is any request on which a lease
//     depends.
//   - A copy is one sending of a request. A request gets one result, however many copies it has.
//   - A login is the handshake of a new connection.
//   - The patience of a request is how long its caller waits for a majority, at most half of the
//     rest of its lease. Other packages call it MajorityTimeout.
//   - A stall is a time in which a server answers on no connection.
//   - A server is silent from an overdue or failed request until its next answer: see package
//     health. Callers wait less for a silent server, and a call whose deadline passes there gets
//     ErrUnavailable. A request that has spent most of its time behind answered ones is overloaded
//     instead.
//   - The backlog is the requests that wait inside a server. Those in this process are the queue.
//   - The quota is the connections of the program's client that the library may use (pool.go).
//
// # Limits of a busy process
//
//   - A process without enough CPU must limit its own work, as with any lock. Its flights wait for
//     a processor behind its callers, so beyond its capacity few calls succeed. Only load shedding
//     would help, and the library cannot tell which work is surplus.
//   - A waiting call has more stack and heap than that of a plain lock, and the garbage collector
//     scans both. So in a burst the library reaches that capacity earlier, and fails more calls.
//   - A busy process takes up to five seconds longer to give up on a server that really hangs. Its
//     lag is only sampled, so a starved process can still time out on a healthy server.
//
// # Limits of an overloaded server
//
//   - A lock costs Redis more than a plain one. So a Redis that is short of CPU is overloaded by
//     fewer calls, and no window changes that.
//   - In lasting overload, late grants leave thousands of keys until the clean-up gets its turn. A
//     quicker clean-up would take the server's time from the calls.
//   - If a server becomes much slower under light load, the lane takes its own backlog for
//     distance, and goes on doing so. It then keeps more requests in flight than its target allows.
//   - An attempt fails at once if 65,536 requests are queued for its server, and any other request
//     at twice as many.
//   - Only a deadline demotes an attempt. If callers cancel their contexts instead, lasting
//     overload serves almost none of them.
//   - A lease counts from before the queue. On a quorum, an attempt that takes more than a second
//     also needs a second phase for its fencing token.
//   - In lasting overload, calls with several round trips get less than the server's capacity. That
//     concerns Once, MinReplicas, and the second phase.
//   - A pool of workers whose waiting calls need more than seven eighths of their deadline loses
//     some calls that would have been just in time.
//   - Each process keeps eight requests in flight, and takes the backlog of other processes for
//     distance. So enough processes still overload a server.
//   - The first answer gives the distance, even if its pipeline was long. So a process that starts
//     with a burst on a slow server keeps too many requests in flight, and loses some calls whose
//     wait is near their deadline.
//   - A renewal cannot pass the backlog inside a server. If an overloaded server also pauses or
//     slows down, leases of a few seconds can be lost.
//   - While renewals need all of a server's capacity, as on a slow server after a pause, other
//     calls fail. If the server is too slow even for the renewals, leases are lost.
//   - A burst on a slow quorum loses calls if its first renewals are due before its last second
//     phases have run. Those time out behind the renewals, and their grants are undone. A grace
//     period brings that moment forward. If second phases went first, attempts near their limit
//     would fail instead. If they waited longer, they would grant leases that are too old to be
//     renewed in time.
//   - Up to eight early renewals leave together, however slow the server is. If it runs only a few
//     dozen scripts a second, a call that waits behind them can miss a short deadline.
//   - A release waits for all earlier calls, even after its context was cancelled. Of a batch, it
//     passes only the calls that began after its grant. Hundreds of releases that pass a batch can
//     make its last calls miss their deadlines.
//
// If one key is the limit, package queue handles the overload.
//
// # Limits of a master that becomes distant
//
//   - After a jump of the round trip, the window at most doubles in each round trip. If many
//     hundreds of requests must then be in flight, some calls fail whose deadline is less than
//     about five round trips.
//   - A lease of less than about five round trips can be lost in such a jump, because its renewal
//     waits while the first slow answer is overdue.
//   - An overloaded server that also becomes distant looks like one that slows down. Calls can fail
//     in the three round trips that it takes to tell the two apart.
//   - The quickest round trip is never forgotten. After a failover to a distant master, deadlines
//     near its round trip keep the window at eight. If it is more than 130 ms away, it also looks
//     so slow that a flight takes only one early renewal while more than eight requests wait.
//
// # Limits in stalls and outages
//
//   - A call with a short deadline can fail between the end of a network outage and the next probe.
//     With NoPipelining and early renewals, so can the first call after the outage, which waits for
//     up to 0.9 s.
//   - A lease may be lost if it would end within a second after a network outage, or after half a
//     minute of refused connections.
//   - The last resort takes about a dozen round trips, and may begin only two seconds before a
//     lease ends. So on a server that is more than 100 ms away, an outage that kills the
//     connections can cost a lease of a few seconds.
//   - A server that stalls completes no login. So a release fails unsent, unless the client has
//     idle connections that the probes have not taken. One connection of the pool for pipelines
//     carries 128 releases, and one of the main pool usually only one. A release that leaves in
//     this way also holds up the queue for a ReadTimeout. For a resumed lease, only the caller
//     repeats a release that has failed.
//   - A process that exits during a stall leaves the locks of those unsent releases until they
//     expire. It can also leave locks if its ReadTimeout is about a second, or if a lease is about
//     to end.
//   - Close sends its last releases on idle connections, because it cannot tell a stall from a
//     network outage. An outage swallows them, and their keys then stay until they expire, even if
//     the network is back a moment later.
//   - Behind a proxy that shards keys, all shards count as one server.
//
// # Without pipelines
//
// A client of an unknown kind gets no pipelines. With NoPipelining, or once hooks are seen to give
// callers different keys, a Locker works like this:
//
//   - Each request goes to ProcessHook on its own, in the main pool. Renewals and the clean-up have
//     the context values of the call that caused them.
//   - At most two thirds of the pool are in flight. So at a distance, the Locker serves fewer calls
//     than a plain lock that takes the whole pool.
//   - Waiters for one key form no queue, because a hook may map them to different keys. A release
//     wakes the four oldest, and the others poll.
//   - A round of probes sends a PING on each idle connection and then one probe, which takes one
//     more round trip. go-redis closes those connections if the server hangs for longer than
//     ReadTimeout, and each is a failure for the program's circuit breaker. On a network that
//     delays many requests by seconds, the one probe may be late too, and the calls behind it then
//     miss short deadlines.
//   - Two early renewals are in flight to a nearby server, and up to a third of the pool to a
//     distant one. Each of them is a failure for the circuit breaker when an outage begins.
//   - The confirmation for MinReplicas is still a pipeline. On a Cluster or a Ring it goes directly
//     to the master, with the key as the hooks have renamed it. Only hooks that were added by a
//     Cluster's OnNewNode or in RingOptions.NewClient see it there.
package transport
