// Package conformance is the table of what every Locker does, whatever its Store: memory, single,
// and redlock on three and five nodes, on virtual time and on real servers. It has only tests.
package conformance
