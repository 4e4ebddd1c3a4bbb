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

	MeanCall    Figure = "seconds of the mean call"
	MeanGrant   Figure = "seconds of the mean wait for a lock"
	MeanFailure Figure = "seconds of the mean call that fails"
	Overtime    Figure = "seconds of a call beyond its time limit"
	LongestCall Figure = "seconds of the longest call"
	AfterWork   Figure = "seconds from the end of the work until Do returns"
	AfterLoss   Figure = "seconds from the loss of a lease until Do returns"
	Close       Figure = "seconds of the mean Close"
	OwnCommand  Figure = "seconds of the program's slowest GET"
	TakeOver    Figure = "seconds for which a lock is free while a caller wants it"

	NextGrant   Figure = "seconds from the trouble's end to a grant"
	NextRenewal Figure = "seconds from the trouble's end to the last overdue renewal"
	LossSignal  Figure = "seconds from the trouble's end to the last signal of a loss"

	Requests     Figure = "requests"
	Commands     Figure = "commands"
	ErrorReplies Figure = "error replies"
	Connections  Figure = "connections"
)

// Figures are the result of one play. A figure that the play could not measure is missing.
type Figures map[Figure]float64

// A tolerance says which difference a user would notice: one that exceeds both the factor and the amount.
type tolerance struct {
	factor, amount float64
	isCost         bool // the figure may grow with the number of calls that succeed
	isWait         bool // the figure may grow if calls wait and succeed, instead of failing early
}

var tolerances = map[Figure]tolerance{
	Successes:     {factor: 1.15, amount: 1.5},
	Failures:      {factor: 1.25, amount: 1.5},
	WrongErrors:   {factor: 1.25, amount: 0.5},
	LostLeases:    {factor: 1.1, amount: 0.5},
	LeadersGone:   {factor: 1, amount: 0.5},
	LostSuccesses: {factor: 1, amount: 0.5},
	Orphans:       {factor: 1.5, amount: 1.5},

	MeanCall:    {factor: 1.3, amount: 0.02, isWait: true},
	MeanGrant:   {factor: 1.3, amount: 0.01, isWait: true},
	MeanFailure: {factor: 1.3, amount: 0.03, isWait: true},
	Overtime:    {factor: 1.3, amount: 0.03},
	LongestCall: {factor: 1.3, amount: 0.05, isWait: true},
	AfterWork:   {factor: 1.3, amount: 0.05, isWait: true},
	AfterLoss:   {factor: 1.3, amount: 0.1},
	Close:       {factor: 1.3, amount: 0.05},
	OwnCommand:  {factor: 1.5, amount: 0.3},
	TakeOver:    {factor: 1.3, amount: 0.015, isWait: true},

	NextGrant:   {factor: 1.5, amount: 0.3},
	NextRenewal: {factor: 1.5, amount: 0.3},
	LossSignal:  {factor: 1.5, amount: 0.3},

	Requests:     {factor: 1.3, amount: 20, isCost: true},
	Commands:     {factor: 1.3, amount: 100, isCost: true},
	ErrorReplies: {factor: 1.5, amount: 8},
	Connections:  {factor: 1.4, amount: 10},
}

// isWorse reports whether a user who knows before would notice that f is worse in after.
func (f Figure) isWorse(before, after Figures) bool {
	was, hadIt := before[f]
	is, hasIt := after[f]
	t := tolerances[f]
	switch {
	case !hadIt || !hasIt, t.isWait && after[Failures] < before[Failures] && after[Successes] > before[Successes]:
		return false
	case f == NextGrant && after[LostLeases] < before[LostLeases]: // the lock has stayed with its holder
		return false
	case f == Successes:
		was, is = is, was
	case t.isCost:
		was *= max(1, after[Successes]/max(before[Successes], 1))
	}
	return is > was*t.factor && is > was+t.amount
}
