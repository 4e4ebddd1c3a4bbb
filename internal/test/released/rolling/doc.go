// Package rolling tests a rolling deployment: processes of a released version and of this one lock
// the same keys. Each must respect the other's locks, wake the other's waiters, continue the other's
// fencing tokens and learn of the other's successes. From format 3 on they also share permits and
// read locks, and a lease can move between them. From format 4 on they share the failover guard.
//
// The released versions are built from the history of the repository, so the tests run only with
// the tag integration.
package rolling
