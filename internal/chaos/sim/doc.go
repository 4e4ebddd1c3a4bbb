// Package sim runs the real library in virtual time, with simulated nodes and a simulated network.
// It simulates a minute in about a tenth of a second. A seed determines the whole run: it gives the
// same history, byte for byte, within the limits below.
//
// The code under test includes everything from the Locker down to the go-redis client. Where
// go-redis would use a socket, each request is an event in one seeded queue. A node is a
// small Redis in Go (internal/rig/twin, which a differential test compares with redis-server), or
// miniredis, which is slower. Both run the library's Lua scripts. Each node has a clock with an
// offset and a rate of its own. Clients are paused and killed, and their machine is suspended. They
// run the same program as the clients of chaos.Run (internal/chaos/workload).
//
//	config.go        the parameters of a run, drawn from a seed
//	network.go       the event queue
//	node.go          a node: its clock, state and faults
//	subscription.go  the connections on which nodes notify clients of releases
//	client.go        a client: its pauses and end, and what it records
//	run.go           one run, from its seed to its verdict
//	hunt.go          a search through many seeds, and the reduction of a failing run
//	bubble.go        virtual time outside a test
//
// Limits: Go's scheduler, not the seed, determines the order in which goroutines run at the same
// instant. So requests of the same instant are sorted before they are sent, and each event ends
// before the next one begins. Two things can still change a history: the kernel may preempt the
// process, and two of the library's own timers may be due at the same instant, which Go fires in random
// order. That changes about one seed in a hundred, and one in twenty with permits or readers. If a seed
// does not repeat a violation, run it a few times more. Only one simulation runs in a process at a time.
package sim
