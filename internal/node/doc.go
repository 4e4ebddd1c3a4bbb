// Package node knows what the scripts mean. It has the operations on one Redis node, each in the
// file that is named like its script. It turns answers into votes, keeps a record of each token
// whose requests have an unknown outcome, and cleans up after such tokens.
//
// Package transport delivers the scripts, and package quorum counts the votes. Package monitor
// finds out about restarts and failovers, and package wake has the subscriptions of waiting
// callers.
//
// # A lost reply
//
// Suppose that TryAcquire sends acquire.lua, the server sets the key, and the connection breaks
// before the reply.
//
//  1. The attempt is a round of package quorum, with one [Exchange] for each node. The exchange has
//     given its script to the transport.
//  2. The transport sees the broken connection. If time is left, it asks the exchange whether it
//     may resend the request. The exchange agrees while the round is open, and marks the token as
//     copied in the node's record.
//  3. If the second request is answered, the script has found its own token and grants again, so
//     the call goes on as usual. Its release will leave a tombstone, because the record says that a
//     copy may still arrive.
//  4. If no request is answered, the reply has MaySet. That is no vote, but the key may exist. If
//     the other nodes have a majority, the call has the lock, and its release also goes to this
//     node.
//  5. Otherwise the attempt has failed, and its rollback gives the token to the node's clean-up,
//     which repeats the release in the background. The call does not wait for this node.
//  6. The clean-up drops the token once the server has run the release, or when it gives up
//     (cleanup.go). The record stays for at least 32,768 later writes to such records. Until then,
//     an attempt of the same Locker that meets the key deletes it.
//
// A tombstone is the key {key}:dead:token, which makes acquire.lua refuse that token. A release
// leaves one if it does not find its key, if the grant was never confirmed, if the lease was
// resumed, or if two requests could have set the key.
//
// # A Cluster that moves a slot
//
// Such a Cluster answers TRYAGAIN to a script with several keys if it lacks some of them. The
// request is then repeated with the lock's key alone, which works throughout: see splitter. An
// acquisition raises the fencing counter with a second script, and the second phase of a quorum
// uses the counter alone. Once writes and reads the record of a success with a second script too. A
// hand-over only releases. Tombstones and notifications are left out, so a late request may set the
// key once more, for one TTL.
//
// # Other special cases
//
//   - A program may have its own data under the name of a companion key. A call that needs the
//     fencing counter or the record of a success then fails. The queue is only a hint, so the lock
//     works without it.
//   - Several clients of one server are no quorum, but locks work. The first request sets the key.
//     The others find their own token there, and count as grants. From then on, a release waits for
//     all answers, and succeeds if one client has deleted the key.
//   - A proxy's report that its server is away is a transient error. Unlike an error of Redis, it
//     leaves open whether the script has run.
//   - If a master of a Cluster does not answer, the library reloads the client's map of slots.
//
// # Servers that differ
//
// These are the reasons for the manual's advice on servers and services.
//
//   - Redis 7.0.0 to 7.0.4 may lose writes in a crash even with appendfsync always. Redis 6.2 does
//     not apply min-replicas-to-write to locks.
//   - Redis Cloud, Redis Software and Azure Managed Redis reject the INFO that both guards and lock
//     recovery need. On a server without WAIT, MinReplicas makes every lock fail.
//   - Dragonfly has no run_id before 2.2, and no WAIT before July 2026. In 1.11.0 an extended lock
//     never expires. While it is full, readers cannot renew, and Once records no success.
//   - On Kvrocks and Garnet, another library's SET NX replaces the key of readers. Without
//     LuaTransactionMode, Garnet's scripts are not atomic.
//   - ElastiCache Serverless always evicts with volatile-lru, has no WAIT, and reports 0 as its
//     run_id.
//   - Redis Software lists a replica as ip=0.0.0.0,port=0, which is known only from a third party's
//     emulation. The line counts as a replica, but starts a failover guard only after WAIT.
//   - Tair's ERR READONLY is transient, but go-redis does not close the connection for it. The
//     service does that in a switchover.
//   - On Upstash, the last writer wins after a partition. With several masters for one key, each
//     may grant it to another holder.
package node
