package contest

import "github.com/lilith/distlock/bench/internal/peer"

// A Sample has the measurements of one turn.
type Sample struct {
	Values  map[string]float64   // by Metric.Name; a missing value is unknown
	Latency map[string][]float64 // of each operation in seconds, by "acquire" or "release"
}

// An Entrant is a contestant with open Lockers.
type Entrant struct {
	Contestant peer.Contestant
	Lockers    []peer.Locker
	Cluster    *Cluster
	Key        string // prefix of its keys, unique to the contestant and the round
}
