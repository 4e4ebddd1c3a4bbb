package retry

import "time"

// This file has the time limits that several packages share, or that depend on each other. All of them derive from
// three promises: Config.NodeTimeout, the wait of half a TTL without it, and the two seconds of Locker.Close. The tests of this file
// state what must hold between them.
//
// Without a NodeTimeout, a request waits this long for a majority of the nodes:
//
//   - An attempt, Resume, Inspect, IsLocked and each step of List wait for the client's
//     ReadTimeout, but at most for half of the TTL, and only while the context lives.
//   - Extend and Complete wait as long, but at most for half of the rest of the lease. So does an
//     automatic renewal, even with a NodeTimeout.
//   - Release waits as an attempt does. Once its context is cancelled, it waits as a hand-over
//     does.
//   - A hand-over, and a node beyond the majority, get as long as with a NodeTimeout of 200 ms.
//
// With a TTL below 350 ms, a request may wait for up to 175 ms. The attempts that MaxRetries counts
// share their time: see [Limit]. An attempt that fails at once, as on a refused connection, uses up
// a retry but none of that time. An attempt that hangs uses up no retries of the callers that wait
// behind it. A late answer to an automatic renewal counts if it arrives within the lease and the
// client's ReadTimeout.
//
// Replicas get NodeTimeout, or else half of the majority timeout that the call has left, and at
// most two seconds. For an automatic renewal they get at least a third of the TTL, from one to
// three seconds. A pipeline waits for them for at most half of the client's ReadTimeout.

// TimeoutsOnHungNode is how many node timeouts a request without a majority timeout may wait for a hung node, as
// Config.NodeTimeout promises.
const TimeoutsOnHungNode = 4

// halfTimeoutsPerWait leaves half a node timeout of TimeoutsOnHungNode as a margin for late timers.
const halfTimeoutsPerWait = 2*TimeoutsOnHungNode - 1

// LongestWait returns how long a request without a majority timeout waits. The server gets one node timeout to answer, and
// the rest is for a new connection.
func LongestWait(nodeTimeout time.Duration) time.Duration {
	return nodeTimeout * halfTimeoutsPerWait / 2
}

// TimeoutWithin returns the node timeout whose LongestWait is wait.
func TimeoutWithin(wait time.Duration) time.Duration { return wait / halfTimeoutsPerWait * 2 }

// WaitOnSilentNode replaces LongestWait if the node has not answered the previous request either. It leaves a margin
// below the one and a half timeouts that Config.NodeTimeout promises.
func WaitOnSilentNode(nodeTimeout time.Duration) time.Duration { return nodeTimeout * 5 / 4 }

// WaitBehindRelease returns how long a release waits for an earlier one of the same lease, even if its context has
// ended. That leaves enough of TimeoutsOnHungNode for its own request, which gets WaitOnSilentNode.
func WaitBehindRelease(nodeTimeout time.Duration) time.Duration { return nodeTimeout * 5 / 2 }

// majorityTimeoutDivisor leaves half of a lease for the work, or for another try.
const majorityTimeoutDivisor = 2

// MajorityTimeout returns how long a request may wait for a majority if its lease has so much time left.
func MajorityTimeout(leaseLeft time.Duration) time.Duration {
	return leaseLeft / majorityTimeoutDivisor
}

// The phases of Locker.Close. The first two times count from its call.
const (
	CloseTime        = 1900 * time.Millisecond // leaves a margin for late timers
	CloseTimeOfCalls = 1700 * time.Millisecond // for calls that are ending; the rest is for their clean-up
	LastAnswersTime  = 100 * time.Millisecond  // at the end of CloseTime, for the final attempt of the clean-up
)
