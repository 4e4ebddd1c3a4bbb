// Package majority says what a majority of nodes is, for package redlock, Locker.Check and the
// command alike.
package majority

// Of returns the size of the smallest majority of n nodes. Any two majorities share a node.
func Of(n int) int { return n/2 + 1 }

// Count returns how many of the votes match.
func Count[V any](votes []V, matches func(V) bool) (n int) {
	for _, v := range votes {
		if matches(v) {
			n++
		}
	}
	return n
}

// MaxNodes is the largest number of nodes. Real quorums have three to seven, and the connections of
// each node take about a megabyte.
const MaxNodes = 512

// OfReplicas returns how many of the replicas make a majority of the servers together with their master.
func OfReplicas(replicas int) int { return Of(1+replicas) - 1 }
