package recovery_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/recovery"
)

const ms = time.Millisecond

// at returns the instant at so many seconds.
func at(seconds float64) clock.Instant {
	return clock.Instant(time.Hour).Add(time.Duration(seconds*1000+0.5) * ms)
}

var policy = recovery.Policy{RiskPeriod: recovery.RiskPeriod(30 * time.Second)}

func report(run string, age time.Duration) recovery.Report {
	return recovery.Report{RunID: run, Age: age, LastSave: "fingerprint of " + run}
}

// learn returns h after r, which arrives without a delay.
func learn(h recovery.History, r recovery.Report, now clock.Instant) recovery.History {
	h, _ = h.WithReport(r, policy, now, now)
	return h
}

func TestWhenAPauseEnds(t *testing.T) {
	var unknown recovery.History
	earlier := learn(unknown, report("earlier", time.Hour), at(0))
	for _, c := range []struct {
		name    string
		history recovery.History
		age     time.Duration
		loaded  bool
		cluster bool
		left    time.Duration // of the pause
	}{
		{name: "a server that has just started", age: 300 * ms, left: 2 * time.Second},
		{name: "an empty one counts from its start", age: 2500 * ms, left: 500 * ms},
		{name: "so a later process does not wait", age: 3 * time.Second},
		{name: "the time of loading does not count", age: 20 * time.Second, loaded: true, left: 2 * time.Second},
		{name: "nor the time in which it was away", history: unknown.WithOutage(), age: 20 * time.Second, left: 2 * time.Second},
		{name: "nor that since an earlier process", history: earlier, age: 20 * time.Second, left: 2 * time.Second},
		{name: "nor that in which a Cluster is down", age: 3 * time.Second, cluster: true, left: 2 * time.Second},
		{name: "a server that is older than the TTL", history: earlier, age: 31 * time.Second, loaded: true},
		{name: "one whose clock was set back", age: -time.Hour, left: 2 * time.Second},
	} {
		t.Run(c.name, func(t *testing.T) {
			r, p := report("new", c.age), policy
			r.HasLoadedKeys, p.IsCluster = c.loaded, c.cluster
			conditions := c.history.Conditions(p, at(100))
			minAge := conditions.MinAgeIfEmpty
			if c.loaded {
				minAge = conditions.MinAge
			}
			require.Equal(t, c.left > 0, c.age < minAge, "the script pauses")

			h, e := c.history.WithReport(r, p, at(100), at(100))
			require.Equal(t, c.left, max(e.PauseEnd.Sub(at(100)), 0))
			require.Equal(t, recovery.Serving, h.State(at(100).Add(c.left)))
		})
	}
}

func TestALongTTLDoesNotMakeNewProcessesPauseForLong(t *testing.T) {
	require.Equal(t, 10*time.Minute, recovery.History{}.Conditions(recovery.Policy{RiskPeriod: recovery.RiskPeriod(24 * time.Hour)}, at(0)).MinAge)
}

func TestConditionsAdmitAnEpochOnlyAfterItsPause(t *testing.T) {
	h := learn(recovery.History{}, report("new", 0), at(100))
	require.Equal(t, recovery.Pausing, h.State(at(101.999)))
	during, after := h.Conditions(policy, at(101.999)), h.Conditions(policy, at(102))
	require.Empty(t, during.Fingerprint.Value)
	require.Empty(t, during.ServingIDs)
	require.Equal(t, "fingerprint of new", after.Fingerprint.Value)
	require.Equal(t, []string{"new"}, after.ServingIDs)

	h = learn(h, report("new", time.Second), at(101))
	require.Equal(t, at(102), h.Current().PauseEnd, "a further report does not prolong the pause")
}

func TestALateAnswerOfAnEarlierProcessChangesNothing(t *testing.T) {
	h := learn(learn(recovery.History{}, report("old", time.Hour), at(0)), report("new", 0), at(100))
	late, e := h.WithReport(report("old", time.Hour), policy, at(99), at(101))
	require.Equal(t, "old", e.RunID)
	require.Equal(t, h, late)

	back := learn(h, report("old", time.Hour), at(110)) // as after a failback
	require.Equal(t, "old", back.Current().RunID)
	require.Equal(t, "fingerprint of old", back.Conditions(policy, at(110)).Fingerprint.Value)
	require.Equal(t, "new", h.Current().RunID, "a History never changes")
}

func TestEachShardBehindAProxyPausesOnce(t *testing.T) {
	var h recovery.History
	for i := range 100 {
		h = learn(h, report(fmt.Sprint("shard", i), 0), at(100))
	}
	require.Len(t, h.Conditions(policy, at(102)).ServingIDs, 16)
	require.Equal(t, []string{"shard99"}, h.Conditions(policy, at(200)).ServingIDs, "the others are old enough")
}

func TestTheStatesOfAHistory(t *testing.T) {
	var h recovery.History
	require.Equal(t, recovery.Unknown, h.State(at(0)))
	require.Equal(t, recovery.NeverReached, h.WithOutage().State(at(0)))
	require.Equal(t, recovery.Unsupported, learn(h.WithoutSupport(), report("a", 0), at(0)).State(at(0)))
}

func TestALongTTLAsksAnOldServerForItsAppendOnlyFile(t *testing.T) {
	r, long := report("old", 20*time.Minute), recovery.Policy{RiskPeriod: recovery.RiskPeriod(time.Hour)}
	r.OmitsPersistence = true
	h := learn(recovery.History{}, r, at(0))
	require.NotEmpty(t, h.Conditions(policy, at(0)).Fingerprint.Value)
	require.Empty(t, h.Conditions(long, at(0)).Fingerprint.Value)
	require.Empty(t, h.Conditions(long, at(0)).ServingIDs)

	r.OmitsPersistence, r.HasAOF = false, true
	h = learn(h, r, at(1))
	require.True(t, h.Current().HasAOF)
	require.NotEmpty(t, h.Conditions(long, at(1)).Fingerprint.Value)
}

func TestAShortTTLDoesNotEndThePauseOfALongerOne(t *testing.T) {
	r, short := report("run", 5*time.Second), recovery.Policy{RiskPeriod: recovery.RiskPeriod(time.Second)}
	r.HasLoadedKeys = true
	h, _ := recovery.History{}.WithReport(r, short, at(100), at(100))
	require.NotEmpty(t, h.Conditions(short, at(100)).ServingIDs)
	require.Empty(t, h.Conditions(policy, at(101)).ServingIDs)
	require.Empty(t, h.Conditions(policy, at(101)).Fingerprint.Value)
	require.Equal(t, at(102), learn(h, r, at(101)).Current().PauseEnd)
	require.NotEmpty(t, h.Conditions(policy, at(102)).ServingIDs)
}

func TestAnotherMasterOfAClusterIsNoRestart(t *testing.T) {
	pauseLeft := func(isCluster bool, lastAnswer clock.Instant) time.Duration {
		p := recovery.Policy{RiskPeriod: policy.RiskPeriod, IsCluster: isCluster, LastAnswer: lastAnswer}
		_, e := learn(recovery.History{}, report("first", time.Hour), at(0)).WithReport(report("new", 10*time.Second), p, at(100), at(100))
		return max(e.PauseEnd.Sub(at(100)), 0)
	}
	require.Zero(t, pauseLeft(true, at(99)))
	require.Equal(t, recovery.Pause, pauseLeft(true, at(91)), "the first one may have ended before it started")
	require.Equal(t, recovery.Pause, pauseLeft(false, at(99)), "an address may have moved to it")
}
