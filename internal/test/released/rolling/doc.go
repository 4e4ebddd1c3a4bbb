// Package rolling tests a rolling deployment: processes of the last release and of this version lock the same keys. Each
// must respect the other's locks, wake the other's waiters, continue the other's fencing tokens and learn of the other's
// successes. They also share permits, read locks, the failover guard and the marker of a promotion, and a lease can move
// between them.
//
// It also tests that this version reads what a process of each stored format leaves in Redis, and that the two exclude
// each other.
//
// The other versions are built from the history of the repository, so the tests run only with the tag integration.
package rolling
