package conformance_test

import (
	"context"
	"flag"
	"testing"

	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/internal/test/tier"
)

// cases is the table. Each case begins with empty nodes.
var cases = []struct {
	name string
	run  func(t *testing.T, f fixture)
}{
	{"acquire, hold, release", acquireHoldRelease},
	{"a second owner is refused, and the first keeps the lock", secondOwner},
	{"extend lengthens on every node", extendLengthens},
	{"an expired lease is lost, and another owner gets the lock", expiredLease},
	{"a lease whose keys are deleted is lost", deletedKeys},
	{"each call with WithRenewEvery finds a lost key early", earlyRenewalsFindALostKey},
	{"each call has the grace and the interval of the Config", theConfigProtectsEachCall},
	{"a waiter gets the lock when it is released", waiterGetsIt},
	{"waiters of a process get the lock in FIFO order", fifoInAProcess},
	{"a release notifies another process", notifiesAnotherProcess},
	{"every process is served", everyProcessIsServed},
	{"a cancelled waiter leaves the queue", cancelledWaiter},
	{"a waiter cancelled during a release keeps no key", cancelledDuringRelease},
	{"attempts are counted, and concurrent callers wait as long", attemptsAreCounted},
	{"a key of another type is rejected at once", wrongType},
	{"Inspect returns the owner", inspectOwner},
	{"List returns the held locks in order, as Inspect does", listsHeldLocks},
	{"the prefix of List is text", listPrefixIsText},
	{"List shows a semaphore with any holder", listsSemaphores},
	{"List leaves out companion keys", listOmitsCompanions},
	{"List leaves out foreign data", listOmitsForeignData},
	{"List needs a lock on a majority", listNeedsAMajority},
	{"a key with an empty value is held", emptyValue},
	{"keys with braces and special bytes", specialKeys},
	{"leases and errors outlive the caller's strings", leasesOutliveTheCallersStrings},
	{"a queue outlives the key of its first caller", aQueueOutlivesTheKeyOfItsFirstCaller},
	{"events outlive the caller's strings", eventsOutliveTheCallersStrings},
	{"no key is left without an expiry", everyKeyExpires},
	{"tokens rise and holders never overlap", tokensRise},
	{"Do renews beyond the TTL", doRenews},
	{"a plain SET NX excludes and is excluded", plainSetNX},
	{"data without an expiry is no skip", dataIsNoSkip},
	{"data on a minority hides no owner", dataOnAMinorityHidesNoOwner},
	{"Once does not wait for another library", onceDoesNotWaitForAnotherLibrary},
	{"Once does not wait for another library behind a call that does", onceBehindAWaiterDoesNotWaitForAnotherLibrary},
	{"Once waits for a token without a name or fencing", onceWaitsForThePlainestToken},
	{"Once runs a job once in a period", onceRunsOnce},
	{"Once runs it again after the period", onceAgainAfterThePeriod},
	{"waiting callers of Once return after a success", waitingCallersReturnAfterASuccess},
	{"a failed run of Once is replaced", aFailedRunIsReplaced},
	{"a run of Once that lost its lease is replaced", aRunThatLostItsLeaseIsReplaced},
	{"a run of Once longer than its period counts for waiting callers", aRunLongerThanItsPeriod},
	{"a success just after the call of Once counts, also before its subscription", aSuccessJustAfterTheCall},
	{"Complete keeps the key for the period", completeKeepsTheKey},
	{"a success outlives the nodes that recorded it", aSuccessOutlivesItsNodes},
	{"WithWait limits the wait and not the work", waitIsLimited},
	{"a nested call fails at once, or reenters", nestedCalls},
	{"a detached lease is resumed by another process", leaseMoves},
	{"a lock of SET NX is resumed, and an ended one is not", foreignLeaseIsResumed},
	{"a wrong fencing token in Resume spoils no counter", wrongFencingToken},
	{"a key without an expiry is not resumed", dataIsNotResumed},
	{"each permit is a lock of its own", permitsAreLocks},
	{"callers that start together find all permits", everyFreePermitIsFound},
	{"the release of a permit notifies another process", aPermitNotifiesAnotherProcess},
	{"a permit passes processes with smaller limits", aPermitReachesAWaiterThatCanUseIt([]int{2}, []int{1}, []int{7}, []int{8})},
	{"a permit passes callers with smaller limits", aPermitReachesAWaiterThatCanUseIt([]int{2}, []int{1, 2, 3, 4, 8})},
	{"a later caller with a smaller limit hides no waiter", aPermitReachesAWaiterThatCanUseIt([]int{2}, []int{8, 2, 1})},
	{"holders of a permit never overlap", permitsNeverOverlap},
	{"AcquireAll gets all keys or none", allKeysOrNone},
	{"AcquireAll acquires a key again that was deleted during its wait", aKeyDeletedDuringTheWait},
	{"callers with overlapping keys in opposite orders finish", oppositeOrdersFinish},
	{"readers admit each other and exclude writers", readersExcludeWriters},
	{"each reader has a lease of its own", readersHaveOwnLeases},
	{"a reader whose key is deleted is repaired or lost", readerWithDeletedKeys},
	{"readers and writers take turns", readersAndWritersTakeTurns(false)},
	{"polling readers and writers take turns", readersAndWritersTakeTurns(true)},
	{"a writer that gives up lets readers in", aWriterGivesUp},
	{"waiters behind a reader do not wake each other", waitersDoNotWakeEachOther},
	{"readers never overlap a writer", readersNeverOverlapAWriter},
	{"Lead has one leader at a time", oneLeaderAtATime},
}

func TestMain(m *testing.M) {
	_ = flag.Set("test.parallel", "8") // the tests mostly wait
	redistest.VerifyNoLeaks(m)
}

// TestConformance runs all cases on all kinds of Locker, on virtual time. The gate also runs them on real servers of
// each size. So five nodes, and the race detector on miniredis, need the tag long.
func TestConformance(t *testing.T) {
	maxNodes := tier.Size(3, 5)
	if tier.Race {
		maxNodes = tier.Size(0, 5)
	}
	for _, c := range cases {
		redistest.RunVirtual(t, "memory/"+c.name, func(t *testing.T) { c.run(t, inMemory()) })
		for name, nodes := range sizes {
			if nodes > maxNodes {
				continue
			}
			redistest.RunVirtual(t, name+"/"+c.name, func(t *testing.T) { c.run(t, onRedis(t, nodes)) })
		}
	}
}

var background = context.Background()
