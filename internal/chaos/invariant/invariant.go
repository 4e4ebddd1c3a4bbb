// Package invariant names and describes what the fault tests check. The numbers appear in reports as
// history.Violation.Invariant, so they never change.
package invariant

// The invariants. All has their descriptions.
const (
	OneHolder      = "I1"
	RisingTokens   = "I2"
	NoStaleWrite   = "I3"
	NoLeftovers    = "I4"
	SafeRelease    = "I5"
	SafeExtension  = "I6"
	EndsBeforeKeys = "I7"
	BoundedCalls   = "I8"
	Recovery       = "I9"
	TimelySignal   = "I10"
	NoLeaks        = "I11"
	TrueResults    = "I12"
	BoundedKeys    = "I13"
	OneSuccess     = "I14"
	SafeSharing    = "I15"
	ForeignData    = "I16"
)

// An Invariant is something that holds in every run of a correct library.
type Invariant struct{ Number, Description string }

// All has the invariants in the order of their numbers. A test holds design/chaos.md to it.
var All = []Invariant{
	{OneHolder, "no two holders at one time"},
	{RisingTokens, "fencing tokens are unique and increase"},
	{NoStaleWrite, "a resource that checks fencing tokens accepts no stale write"},
	{NoLeftovers, "no key outlives its lease"},
	{SafeRelease, "the release of a lost lease returns an error, and never changes another holder's lock"},
	{SafeExtension, "an extension never creates, shortens or revives a lease"},
	{EndsBeforeKeys, "a lease ends before its keys expire, and leaves its grace period"},
	{BoundedCalls, "every operation ends within its bound"},
	{Recovery, "after faults are healed, locks are acquired again"},
	{TimelySignal, "the end of a lease is signalled in time"},
	{NoLeaks, "goroutines and connections do not leak"},
	{TrueResults, "outcomes and errors are correct"},
	{BoundedKeys, "all keys expire, and tokens are exact"},
	{OneSuccess, "a job succeeds at most once a period, and is skipped only if it has succeeded"},
	{SafeSharing, "no two holders of a permit, and no reader beside a writer"},
	{ForeignData, "keys that are not locks are never changed"},
}

// Describe returns the description of an invariant, or "" if the number is unknown.
func Describe(number string) string {
	for _, i := range All {
		if i.Number == number {
			return i.Description
		}
	}
	return ""
}
