// Package sim runs the real library in virtual time, with simulated nodes and a simulated network.
// It simulates some minutes in a millisecond. A seed determines the whole run: it gives the same
// history, byte for byte, each time.
//
// The code under test includes everything from the Locker down to the go-redis client. Where
// go-redis would use a socket, each request is an event in one seeded queue. A node is a
// small Redis in Go (internal/twin, which a differential test compares with redis-server), or
// miniredis, which is slower. Both run the library's Lua scripts. Each node has a clock with an
// offset and a rate of its own. Clients are paused and killed, and their machine is suspended.
//
//	config.go        the parameters of a run, drawn from a seed
//	network.go       the event queue
//	node.go          a node: its clock, state and faults
//	subscription.go  the connections on which nodes notify clients of releases
//	client.go        a client: its Locker, its pauses and end, and what it records
//	worker.go        the work of a client's goroutines
//	jobs.go          the work with Locker.Once and Locker.Lead
//	run.go           one run, from its seed to its verdict
//	hunt.go          a search through many seeds, and the reduction of a failing run
//	bubble.go        virtual time outside a test
//
// Limits: Go's scheduler, not the seed, determines the order in which goroutines run at the same
// instant. So requests of the same instant are sorted before they are sent, and each event ends
// before the next one begins. The kernel can still change the order by preempting the process. Only
// one simulation runs in a process at a time.
package sim
