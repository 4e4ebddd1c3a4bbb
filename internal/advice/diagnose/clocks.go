package diagnose

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock/internal/advice/finding"
	"github.com/lilith/distlock/internal/transport"
)

// An expiry reaches a replica as a timestamp: from Redis 7 on always, and before that in a full
// synchronization. So it does in an atomic slot migration. A lock therefore ends early on a server whose
// clock is ahead of the one that granted the lock. Independent masters exchange no expiries.

// A clock is one measurement of a server's clock. Its error is at most half of the round trip.
type clock struct {
	roundTrip time.Duration // the shortest of several; 0 if the clock was not read
	ahead     time.Duration // of this machine's clock
}

// readClock measures the round trip and the clock, by the fastest of a few answers.
func readClock(ctx context.Context, send func(redis.Cmder) error) (c clock, err error) {
	for i := range 5 {
		now, sent := redis.NewTimeCmd(ctx, "time"), time.Now()
		if err := send(now); err != nil {
			return c, err
		}
		if took := max(time.Since(sent), 1); i == 0 || took < c.roundTrip {
			c = clock{took, now.Val().Sub(sent.Add(took / 2))}
		}
	}
	return c, nil
}

// differsFrom reports whether two clocks differ by more than margin, whatever the errors of measurement.
func (c clock) differsFrom(other clock, margin time.Duration) bool {
	return (c.ahead-other.ahead).Abs()-(c.roundTrip+other.roundTrip)/2 > margin
}

// relativeTo returns words such as "2s ahead of".
func (c clock) relativeTo(other clock) string {
	direction := "ahead of"
	if c.ahead < other.ahead {
		direction = "behind"
	}
	return fmt.Sprint((c.ahead - other.ahead).Abs().Round(time.Millisecond), " ", direction)
}

// compareServers compares the node's servers between which a lock can move: their clocks and their settings.
func (e *examination) compareServers(ctx context.Context) {
	masters := slices.DeleteFunc(slices.Clone(e.visits), func(v *visit) bool {
		return v.settings.roundTrip == 0 || v.settings.checkRole() != nil // these have a finding already
	})
	e.compareMasters(masters)

	ctx, cancel := e.caller(e.node.Name()).bound(ctx)
	defer cancel()
	known := sync.OnceValue(func() []replica { return e.readClusterReplicas(ctx) })
	inParallel(masters, func(v *visit) {
		replicas := v.readReplicas(ctx, known)
		v.compareReplicas(replicas)
		v.checkAsMasters(replicas)
		v.checkPriorities(replicas)
	})
}

// skewMargin returns how far clocks may differ: by a lease's allowance for drift, but at least by what
// NTP achieves.
func (e *examination) skewMargin() time.Duration {
	const ntpError = 100 * time.Millisecond
	return min(max(time.Duration(float64(e.cfg.TTL)*e.cfg.DriftFactor), ntpError), clockMargin)
}

const (
	syncClocks = "synchronize the clocks of both servers with NTP" + bySlewing
	bySlewing  = ", by slewing: a step ends the locks that are held"
)

// compareMasters reports the two masters of a Cluster whose clocks differ most.
func (e *examination) compareMasters(masters []*visit) {
	if e.client.Kind != transport.Cluster || len(masters) < 2 {
		return
	}
	byClock := func(a, b *visit) int { return cmp.Compare(a.settings.ahead, b.settings.ahead) }
	slow, fast := slices.MinFunc(masters, byClock), slices.MaxFunc(masters, byClock)
	if fast.settings.differsFrom(slow.settings.clock, e.skewMargin()) {
		e.report(finding.ClusterClocks, fmt.Sprintf("the clock of %s is %s that of %s: locks may end that much too early "+
			"when their slot moves", fast.name, fast.settings.relativeTo(slow.settings.clock), slow.name), syncClocks)
	}
}

// compareReplicas reports each replica whose clock differs from its master's. One that is behind counts
// too, because the roles change in a failover.
func (v *visit) compareReplicas(replicas []replica) {
	var unread error
	for _, r := range replicas {
		switch {
		case r.err != nil && !transport.IsAnswer(r.err) && v.settings.isLikelyManaged():
			// A service keeps its replicas out of reach, and looks after their clocks and settings itself.
		case r.err != nil:
			unread = cmp.Or(unread, r.err)
		case r.differsFrom(v.settings.clock, v.skewMargin()):
			v.report(finding.ReplicaClock, fmt.Sprintf("the clock of its replica %s is %s its own: locks may end that much "+
				"too early after a failover", r.addr, r.relativeTo(v.settings.clock)), syncClocks)
		}
	}
	// The replica matters without MinReplicas too: after a failover, fencing tokens follow its clock.
	if unread != nil && v.locked {
		advice := "if you run the replicas yourself, make sure that they have NTP and the settings of their master"
		if v.settings.prioritiesMatter() {
			advice += ", and a replica-priority from 1 to 100"
		}
		v.report(finding.ReplicaUnknown, "the clock of a replica cannot be read: "+unread.Error(), advice)
	}
}
