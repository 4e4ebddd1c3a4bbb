package chaos

import (
	"context"
	"time"
)

// A World is the target of faults: nodes, and the clients that use them.
type World interface {
	Nodes() []Node
	Clients() []Client // that may be paused and killed
}

// A Node is a Redis server, real, embedded or simulated, and the network in front of it. Methods
// that it does not support return [ErrUnsupported].
type Node interface {
	Name() string

	Crash(ctx context.Context) error              // kills the server; its connections are reset
	Start(ctx context.Context, with Memory) error // after a Crash
	Remember(ctx context.Context) error           // saves the state that Older restores
	Freeze(ctx context.Context) error             // like SIGSTOP
	Thaw(ctx context.Context) error               // like SIGCONT
	Trouble(ctx context.Context, t Trouble) error // sets the network faults; the zero value ends them
	JumpClock(ctx context.Context, by time.Duration) error
	RateClock(ctx context.Context, rate float64) error // 1: correct
	Suffer(ctx context.Context, c Condition) error     // Healthy ends it
	Do(ctx context.Context, args ...any) (any, error)  // runs a command, bypassing the network faults
}

// A Client is a user of locks that can be paused and killed, such as a process.
type Client interface {
	Name() string
	Pause(ctx context.Context) error // stops all of the client
	Resume(ctx context.Context) error
	Crash(ctx context.Context) error // ends the client without a release
	Start(ctx context.Context) error // starts a replacement after a Crash
}

// A Memory is the data that a node has after a restart.
type Memory uint8

// The data after a restart.
const (
	Kept  Memory = iota // all data; keys have aged meanwhile
	Empty               // no data
	Older               // the data at the last Remember
)

// A Condition is a state in which a node answers with errors.
type Condition uint8

// Conditions of a node.
const (
	Healthy Condition = iota
	IsReadOnly
	IsLoading
	IsFull         // OOM
	HasMisconf     // MISCONF
	WantsPassword  // NOAUTH
	ForbidsScripts // NOPERM
	BadCertificate // TLS
)

// Trouble is the set of network faults between the clients and one node.
type Trouble struct {
	Delay        time.Duration // added to each reply
	DropRequests bool          // drops requests; connections stay open
	DropReplies  bool          // drops replies; connections stay open
	Refuse       bool          // resets connections and refuses new ones
	LoseReplies  int           // number of next replies to drop, resetting their connections
	CutReplies   int           // number of next replies to cut after one byte, with a reset
	HalfOpen     bool          // open connections pass no data and stay open; new ones work
}
