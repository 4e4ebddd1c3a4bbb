package server

import (
	"math/rand/v2"
	"time"
)

// A Network has the delays that a proxy adds. The zero value adds none.
type Network struct {
	Base     time.Duration // of each reply
	Tail     time.Duration // added to some replies
	TailPart float64       // part of the replies with Tail, from 0 to 1

	// Cost makes the server slow: the proxy passes one request of any kind in this time, in the order
	// of arrival and for all connections together.
	Cost time.Duration
}

// draw returns a random delay.
func (n Network) draw() time.Duration {
	if n.TailPart > 0 && rand.Float64() < n.TailPart {
		return n.Base + n.Tail
	}
	return n.Base
}
