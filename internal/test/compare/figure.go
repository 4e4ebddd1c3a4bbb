package compare

// A Figure is something that a program or an operator can measure. Its value is its name in reports.
type Figure string

// The figures. Smaller is better, except for Successes.
const (
	Successes     Figure = "calls that succeed"
	Failures      Figure = "calls that fail"
	WrongErrors   Figure = "errors without the right sentinel"
	LostLeases    Figure = "leases lost"
	LeadersGone   Figure = "calls of Lead that give up"
	LostSuccesses Figure = "successes of Once that are not recorded"
	Orphans       Figure = "seconds of locks without an owner"

	MeanCall     Figure = "seconds of the mean call"
	MeanGrant    Figure = "seconds of the mean wait for a lock"
	MeanFailure  Figure = "seconds of the mean call that fails"
	Overtime     Figure = "seconds of a call beyond its time limit"
	LongestCall  Figure = "seconds of the longest call"
	AfterWork    Figure = "seconds from the end of the work until Do returns"
	AfterLoss    Figure = "seconds from the loss of a lease until Do returns"
	Close        Figure = "seconds of the mean Close"
	OwnCommand   Figure = "seconds of the program's slowest GET"
	TakeOver     Figure = "seconds for which a lock is free while a caller wants it"
	CalmTakeOver Figure = "seconds for which a lock is free while a caller wants it, well after the trouble"

	NextGrant   Figure = "seconds from the trouble's end to a grant"
	NextRenewal Figure = "seconds from the trouble's end to the last overdue renewal"
	LossSignal  Figure = "seconds from the trouble's end to the last signal of a loss"

	Requests     Figure = "requests"
	Questions    Figure = "questions of a Locker's watch to one server in a second, at most" // Requests and Commands omit them
	Commands     Figure = "commands"
	ErrorReplies Figure = "error replies"
	Connections  Figure = "connections"

	// A circuit breaker on the program's client counts these, also if the library hides them from its callers.
	ClientFailures Figure = "failures that the program's client reports"
)

// Figures are the result of one play. A figure that the play could not measure is missing.
type Figures map[Figure]float64
