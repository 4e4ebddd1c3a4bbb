// Package rolling tests a rolling deployment: processes of the last release and of this version lock the same keys. Each
// must respect the other's locks, wake the other's waiters, continue the other's fencing tokens and learn of the other's
// successes. They also share permits, read locks, the failover guard and the marker of a promotion, and a lease can move
// between them.
//
// The tests run only with the tags integration and long. Package released has a short test of the same promise.
package rolling
