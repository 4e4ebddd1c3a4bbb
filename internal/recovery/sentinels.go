package recovery

import (
	"maps"
	"time"

	"github.com/lilith/distlock/internal/clock"
)

const (
	// PingInterval is the least time between two pings on the subscription to the hellos.
	PingInterval = 500 * time.Millisecond

	// silentPings is how many pings the master must answer without a hello of a Sentinel before that
	// Sentinel counts as silent, which means that it has stopped reaching the master. They take at least
	// 3 s, and a hello is due every 2 s.
	silentPings = 7

	// settlingPings is how many pings it takes until each Sentinel has had its turn to send a hello.
	settlingPings = 5

	// ListenTime is how long the subscription lasts after the latest observation of the master.
	ListenTime = 10 * time.Second
)

// A Hello is the message that each Sentinel publishes on its master every two seconds.
type Hello struct {
	Sentinel    string // identifies the sender
	Master      string // the address of the server that the sender takes for the master
	ConfigEpoch int64  // the version of that configuration, which each failover raises
}

// sentinels is the part of a StaleDetector that follows the Sentinels of the master. The client never
// connects to a Sentinel. It subscribes to their hellos on the master, which shows whether they
// still reach the master, and which server they take for the master.
//
// Silence is counted in pings that the master has answered on that subscription, and not in seconds.
// Each answer arrives after all hellos that were published before it. So a stalled master or a dead
// connection produces no answers, and is never mistaken for silent Sentinels.
type sentinels struct {
	// subscribed is Replication.Sentinels of the latest observation. It may be too high, because the
	// master also counts dead connections and other subscribers of the channel.
	subscribed int

	// expected is how many Sentinels the deployment is believed to have. It begins as the highest
	// value of subscribed, and is corrected once hellos have been counted. It rises at once. It falls
	// only while no replica is missing, or a partition would soon look like a smaller deployment.
	expected       int
	isFromHellos   bool          // expected has been set by counting hellos
	allHeardAt     clock.Instant // when the expected number was last heard
	allConnectedAt clock.Instant // when the expected number was last subscribed

	// settled is the newest configuration at a time when all Sentinels had been heard and no replica was
	// missing. So its Master is what the Sentinels call this master.
	settled Hello

	pongs int                  // the pings that the master has answered on the present subscription
	heard map[string]lastHello // by Hello.Sentinel, for the Sentinels that are not silent
}

// A lastHello is the latest hello of one Sentinel.
type lastHello struct {
	Hello
	pongs int // sentinels.pongs when the hello arrived
}

// withSubscribed returns s after an observation in which the master has counted the given number of
// subscribers.
func (s sentinels) withSubscribed(subscribed int, missesReplica bool, now clock.Instant) sentinels {
	s.subscribed = subscribed
	if !s.isFromHellos {
		s.expected = max(s.expected, subscribed)
	}
	// WithPong forgets Sentinels that are gone, but a client without a subscription gets no pongs.
	mayForget := !missesReplica && now.Sub(s.allConnectedAt) > forgetTime
	if subscribed >= s.expected || mayForget {
		s.expected, s.allConnectedAt = min(s.expected, subscribed), now
	}
	return s
}

// areSilent reports whether most Sentinels are silent, on a subscription that is old enough to tell.
func (s sentinels) areSilent() bool { return s.pongs >= silentPings && 2*len(s.heard) < s.expected }

// arePunctual reports whether most Sentinels still reach the master, as far as hellos can tell: none of
// their hellos is overdue, and the master counts them among its subscribers.
func (s sentinels) arePunctual(subscribed int) bool {
	punctual := 0
	for _, h := range s.heard {
		if s.pongs-h.pongs < silentPings-1 { // A hello is due after four pings, and the observation may take a fifth.
			punctual++
		}
	}
	return canBlockFailover(min(punctual, subscribed), s.expected)
}

// haveDisconnected reports whether most Sentinels have closed their connections to the master.
func (s sentinels) haveDisconnected() bool { return !canBlockFailover(s.subscribed, s.expected) }

// canBlockFailover reports whether enough Sentinels reach the master that the others are no majority,
// and so cannot start a failover. That takes two of three, or one of two.
func canBlockFailover(reaching, all int) bool { return 2*reaching >= all }

// master returns the address of the master in the newest configuration that a Sentinel has
// announced, or "" if no Sentinel is heard.
func (s sentinels) master() string { return s.newest().Master }

// haveMoved reports whether a Sentinel has announced a failover to another master since they were settled.
func (s sentinels) haveMoved() bool {
	newest := s.newest()
	return s.settled.Master != "" && newest.Master != s.settled.Master && newest.ConfigEpoch > s.settled.ConfigEpoch
}

func (s sentinels) newest() (newest Hello) {
	for _, h := range s.heard {
		if newest.Master == "" || h.ConfigEpoch > newest.ConfigEpoch {
			newest = h.Hello
		}
	}
	return newest
}

// NeedsClientList reports whether the master is Doubted until the caller has read its CLIENT
// LIST, and has shown WithClientList that enough Sentinels reach it.
//
// A new or idle client that finds a replica missing has not been listening to the Sentinels, so it
// cannot know whether they are silent. Hellos would take seconds to tell, and calls with a short
// deadline would fail beside a replica that merely hangs. CLIENT LIST shows at once whether the
// Sentinels still ping the master. Hellos from enough Sentinels settle the question too.
func (d StaleDetector) NeedsClientList() bool {
	return d.needsClientList && !canBlockFailover(len(d.sentinels.heard), d.sentinels.expected)
}

// WithClientList returns d after CLIENT LIST has been read. listed is the number of Sentinels in it,
// and active is how many of them have just pinged the master. If none is listed, for example because
// the user may not call the command, there is no evidence against the master, and NeedsClientList
// becomes false.
func (d StaleDetector) WithClientList(active, listed int) StaleDetector {
	d.needsClientList = d.needsClientList && !canBlockFailover(active, listed)
	return d
}

// NeedsHellos reports whether the client should be subscribed to the hellos at now. It should if the
// master has Sentinels and the client is in use: its observations span at least symptomTime, and the
// latest is less than maxIdle old. So a process that takes one short lock now and then opens no
// subscription.
func (d StaleDetector) NeedsHellos(maxIdle time.Duration, now clock.Instant) bool {
	isInUse := now.Sub(d.latest) < maxIdle && d.latest.Sub(d.busySince) >= symptomTime
	return isInUse && max(d.sentinels.subscribed, d.sentinels.expected) > 0
}

// WithHello returns d after a hello has arrived.
func (d StaleDetector) WithHello(h Hello) StaleDetector {
	all := map[string]lastHello{}
	maps.Copy(all, d.sentinels.heard)
	all[h.Sentinel] = lastHello{h, d.sentinels.pongs}
	d.sentinels.heard = all
	return d
}

// WithPong returns d after the master has answered a ping on the subscription at now. It drops the
// Sentinels that have become silent, and corrects the expected number of Sentinels.
func (d StaleDetector) WithPong(now clock.Instant) StaleDetector {
	s := &d.sentinels
	s.pongs++
	s.heard = maps.Clone(s.heard)
	maps.DeleteFunc(s.heard, func(_ string, h lastHello) bool { return s.pongs-h.pongs >= silentPings })

	// Only a recent observation shows that no replica is missing.
	hasAllReplicas := !d.MissesReplica() && now.Sub(d.latest) < refreshInterval
	// The first count of hellos replaces the master's count at once. Later, a Sentinel must have been
	// gone for forgetTime.
	isOutdated := !s.isFromHellos || now.Sub(s.allHeardAt) > forgetTime
	mayFall := hasAllReplicas && s.pongs >= silentPings && isOutdated
	if hasAllReplicas && len(d.replicas) > 0 && s.pongs >= settlingPings && len(s.heard) > 0 {
		s.settled = s.newest()
	}
	// When a Sentinel is replaced, both the old and the new one are in heard for a moment. Only one of
	// them is subscribed, so the minimum keeps expected from rising.
	if count := min(len(s.heard), s.subscribed); count >= s.expected || mayFall {
		s.expected, s.isFromHellos, s.allHeardAt = count, true, now
	}
	return d
}

// WithoutHellos returns d after its subscription has ended. Hellos are lost until the next
// subscription, so the count of silence starts again. A master that is Replaced keeps the evidence
// against it, or a broken connection would make it Trusted.
func (d StaleDetector) WithoutHellos(now clock.Instant) StaleDetector {
	if d.Trust(now) != Replaced {
		d.sentinels.pongs, d.sentinels.heard = 0, nil
	}
	return d
}
