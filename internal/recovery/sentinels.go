package recovery

import (
	"maps"
	"time"

	"github.com/lilith/distlock/internal/clock"
)

// This file has the part of a StaleDetector that comes from a subscription to the hellos of the Sentinels. Each Sentinel publishes
// one on the master every two seconds. Silence is counted in pings that the master has answered on the same connection, because
// each answer follows all earlier hellos. So neither a stall nor a dead connection is taken for silence.

const (
	// PingInterval is the least time between two such pings.
	PingInterval = 500 * time.Millisecond

	// silentPings make a Sentinel silent. They take at least 3 s.
	silentPings = 7

	// ListenTime is how long a subscription lasts after the latest look.
	ListenTime = 10 * time.Second
)

// A Hello is what a Sentinel has published.
type Hello struct {
	Sentinel    string
	Master      string // the address in its configuration
	ConfigEpoch int64  // the higher, the newer
}

type sentinels struct {
	subscribed int // by the master's count at the latest look, which includes dead connections and other subscribers
	expected   int
	isCounted  bool // expected comes from their hellos

	completeAt, subscribedAt clock.Instant // when that many were last heard, and last subscribed

	pongs int              // on the present subscription
	heard map[string]heard // those that are not silent
}

type heard struct {
	Hello
	pongs int // when it came
}

func (s sentinels) withCount(subscribed int, missesReplica bool, now clock.Instant) sentinels {
	s.subscribed = subscribed
	if !s.isCounted {
		s.expected = max(s.expected, subscribed)
	}
	// A Locker that does not listen must also forget the Sentinels that are gone.
	if subscribed >= s.expected || !missesReplica && now.Sub(s.subscribedAt) > forgetTime {
		s.expected, s.subscribedAt = min(s.expected, subscribed), now
	}
	return s
}

func (s sentinels) areSilent() bool { return s.pongs >= silentPings && 2*len(s.heard) < s.expected }

// haveLeft reports whether most of them have closed their connections.
func (s sentinels) haveLeft() bool { return !canBlock(s.subscribed, s.expected) }

// canBlock reports whether some of so many Sentinels leave too few others for a failover.
func canBlock(some, all int) bool { return 2*some >= all }

// master returns the address in the newest configuration, or "".
func (s sentinels) master() string {
	var newest Hello
	for _, h := range s.heard {
		if newest.Master == "" || h.ConfigEpoch > newest.ConfigEpoch {
			newest = h.Hello
		}
	}
	return newest.Master
}

// NeedsClientList reports whether the master is Doubted until WithClientList shows that its Sentinels reach it.
func (s StaleDetector) NeedsClientList() bool {
	return s.needsWitness && !canBlock(len(s.sentinels.heard), s.sentinels.expected)
}

// WithClientList returns s after the master has listed its Sentinels, of which some are active. If it has listed none, there
// is no evidence against it.
func (s StaleDetector) WithClientList(active, listed int) StaleDetector {
	s.needsWitness = s.needsWitness && !canBlock(active, listed)
	return s
}

// NeedsHellos reports whether the Locker should be subscribed at now, for up to maxIdle after the latest look.
// A process that takes a short lock now and then need not be.
func (s StaleDetector) NeedsHellos(maxIdle time.Duration, now clock.Instant) bool {
	isInUse := now.Sub(s.latest) < maxIdle && s.latest.Sub(s.busySince) >= confirmTime
	return isInUse && max(s.sentinels.subscribed, s.sentinels.expected) > 0
}

// WithHello returns s after a hello.
func (s StaleDetector) WithHello(h Hello) StaleDetector {
	all := map[string]heard{}
	maps.Copy(all, s.sentinels.heard)
	all[h.Sentinel] = heard{h, s.sentinels.pongs}
	s.sentinels.heard = all
	return s
}

// WithPong returns s after the answer to a ping, which comes at now.
func (s StaleDetector) WithPong(now clock.Instant) StaleDetector {
	t := &s.sentinels
	t.pongs++
	t.heard = maps.Clone(t.heard)
	maps.DeleteFunc(t.heard, func(_ string, h heard) bool { return t.pongs-h.pongs >= silentPings })
	// The number falls only while no replica is missing, or a partition would soon look like a smaller deployment.
	hasReplicas := !s.MissesReplica() && now.Sub(s.latest) < refreshInterval // An idle Locker cannot tell.
	mayFall := hasReplicas && t.pongs >= silentPings && (!t.isCounted || now.Sub(t.completeAt) > forgetTime)
	// A Sentinel that is replaced may be heard beside its successor for a moment, but only one of them is subscribed.
	if count := min(len(t.heard), t.subscribed); count >= t.expected || mayFall {
		t.expected, t.isCounted, t.completeAt = count, true, now
	}
	return s
}

// WithoutHellos returns s after the end of its subscription. The next one may have missed some, so silence counts anew. But
// that does not end a verdict.
func (s StaleDetector) WithoutHellos(now clock.Instant) StaleDetector {
	if s.Trust(now) != Replaced {
		s.sentinels.pongs, s.sentinels.heard = 0, nil
	}
	return s
}
