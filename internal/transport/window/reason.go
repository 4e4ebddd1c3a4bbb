package window

// A Reason explains one step of a Window.
type Reason struct {
	Finding Finding
	Change  Change
}

// A Finding is what an answer shows about the server.
type Finding string

// The findings. All except the first two are about a miss. A backlog shrinks the window. A detour raises the
// target instead, so the same answer is usually no longer a miss when the size is set.
const (
	// OnTime is an answer within the target.
	OnTime Finding = "on time"

	// NoAnswer is a flight that has timed out.
	NoAnswer Finding = "no answer"

	// Backlog is a miss at about the usual rate.
	Backlog Finding = "backlog"

	// TooFewAnswers counts as a backlog, because the window is too small to show a rate.
	TooFewAnswers Finding = "backlog (too few answers)"

	// WasOverloaded counts as a backlog. An overloaded server has more likely paused or slowed down than moved, and must
	// not get a longer backlog.
	WasOverloaded Finding = "backlog (was overloaded)"

	// LeaseAtRisk counts as a backlog. If a busy server were wrongly taken for distant, its round trip would double, and
	// a waiting renewal does not have the patience for that.
	LeaseAtRisk Finding = "backlog (lease at risk)"

	// SuddenDetour is a miss at a much lower rate.
	SuddenDetour Finding = "sudden detour"

	// LastingDetour is a miss at a somewhat lower rate, after shrinking the window has not helped.
	LastingDetour Finding = "lasting detour"
)

// A Change says which rule has set the size.
type Change string

// The changes. Each leaves the size between Min and Max.
const (
	Kept          Change = "kept"           // Nothing speaks for a smaller or a larger window.
	Fitted        Change = "fitted"         // The size is what the server answers within the target, at the answer's rate.
	GrowthLimit   Change = "growth limit"   // More would fit, but the answer proves no more: see maxGrowth.
	CapacityLimit Change = "capacity limit" // More would fit, but the server has shown its capacity while it was busy.
	LightTraffic  Change = "light traffic"  // The size is at least Initial again.
	Smallest      Change = "smallest"       // The size is Min, although fewer may fit.
	Largest       Change = "largest"        // The size is Max, although more would fit.
)

// A Load is an estimate of how much a server has to do. A long round trip can make an idle server look busy.
type Load uint8

// The loads.
const (
	Light      Load = iota // Requests do not seem to wait in the server.
	Busy                   // Requests seem to wait in the server.
	Overloaded             // The server seems busy, and the queue is longer than the window.
)

func (l Load) String() string { return [...]string{"light", "busy", "overloaded"}[l] }
