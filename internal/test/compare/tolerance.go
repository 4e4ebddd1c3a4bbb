package compare

// A tolerance says which difference counts: one that exceeds the factor, the amount and the share.
type tolerance struct {
	factor, amount float64
	share          float64 // of the calls
}

// Tolerances say for each figure when it is worse. A figure that is missing counts only in the sums.
type Tolerances map[Figure]tolerance

// WithoutTrouble is fine, so that a lost notification or a slower hand-over shows.
var WithoutTrouble = Tolerances{
	Successes:     {factor: 1.15, amount: 1.5},
	Failures:      {factor: 1.25, amount: 1.5},
	WrongErrors:   {factor: 1.25, amount: 0.5},
	LostLeases:    {factor: 1.1, amount: 0.5},
	LeadersGone:   {factor: 1, amount: 0.5},
	LostSuccesses: {factor: 1, amount: 0.5},
	Orphans:       {factor: 1.5, amount: 1.5},

	MeanCall:     {factor: 1.3, amount: 0.02},
	MeanGrant:    {factor: 1.3, amount: 0.01},
	MeanFailure:  {factor: 1.3, amount: 0.03},
	Overtime:     {factor: 1.3, amount: 0.03},
	LongestCall:  {factor: 1.3, amount: 0.05},
	AfterWork:    {factor: 1.3, amount: 0.05},
	AfterLoss:    {factor: 1.3, amount: 0.1},
	Close:        {factor: 1.3, amount: 0.05},
	OwnCommand:   {factor: 1.5, amount: 0.3},
	TakeOver:     {factor: 1.3, amount: 0.015},
	CalmTakeOver: {factor: 1.3, amount: 0.015},
	NextGrant:    {factor: 1.5, amount: 0.3},
	NextRenewal:  {factor: 1.5, amount: 0.3},
	LossSignal:   {factor: 1.5, amount: 0.3},

	Requests:     {factor: 1.3, amount: 20},
	Questions:    {factor: 1.3, amount: 0.5},
	Commands:     {factor: 1.3, amount: 100},
	ErrorReplies: {factor: 1.5, amount: 8},
	Connections:  {factor: 1.4, amount: 10},

	ClientFailures: {factor: 1.25, amount: 1.5},
}

// InTrouble is coarse: it reports what a user would complain about. With finer limits, each refinement
// of the library would win some situation, and could never be removed.
var InTrouble = Tolerances{
	Successes:     {factor: 1.5, amount: 2, share: 0.15},
	Failures:      {factor: 1.5, amount: 2, share: 0.15},
	WrongErrors:   {factor: 2, amount: 4},
	LostLeases:    {factor: 1.5, amount: 1.5},
	LeadersGone:   {factor: 1, amount: 0.5},
	LostSuccesses: {factor: 1, amount: 0.5},
	Orphans:       {factor: 2, amount: 8},

	MeanCall:    anyTime,
	MeanGrant:   anyTime,
	MeanFailure: anyTime,
	Overtime:    anyTime,
	LongestCall: anyTime,
	AfterWork:   anyTime,
	AfterLoss:   anyTime,
	Close:       anyTime,
	OwnCommand:  anyTime,
	TakeOver:    anyTime,
	NextGrant:   anyTime,
	NextRenewal: anyTime,
	LossSignal:  anyTime,

	CalmTakeOver: {factor: 2, amount: 0.1}, // A trouble must leave no lasting harm, such as polling instead of notifications.
	Requests:     {factor: 2, amount: 100},
	Questions:    {factor: 2, amount: 0.5},

	ClientFailures: {factor: 2, amount: 5},
}

var anyTime = tolerance{factor: 2, amount: 1}

// isWorse reports whether f is worse in after than in before.
func (ts Tolerances) isWorse(f Figure, before, after Figures) bool {
	was, hadIt := before[f]
	is, hasIt := after[f]
	if !hadIt || !hasIt {
		return false
	}
	switch f {
	case Successes:
		was, is = is, was
	case MeanCall, MeanGrant, MeanFailure, LongestCall, AfterWork, TakeOver:
		if after[Failures] < before[Failures] && after[Successes] > before[Successes] {
			return false // Calls wait and succeed, instead of failing early.
		}
	case NextGrant:
		if after[LostLeases] < before[LostLeases] {
			return false // The lock has stayed with its holder.
		}
	case Requests, Commands: // More calls that succeed may cost more.
		was *= max(1, after[Successes]/max(before[Successes], 1))
	}
	t, calls := ts[f], before[Successes]+before[Failures]
	return is > was*t.factor && is > was+max(t.amount, t.share*calls)
}
