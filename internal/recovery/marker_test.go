package recovery_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/recovery"
)

// promoted returns the Report of an old process that has become a master with the replication ID id.
func promoted(run, id string) recovery.Report {
	r := report(run, time.Hour)
	r.Promotion, r.Replication = id, recovery.Replication{ID: id, Predecessor: "before " + id, IsActive: true}
	return r
}

func TestWhenAMarkerEndsThePause(t *testing.T) {
	earlier := learn(recovery.History{}, report("earlier", time.Hour), at(0))
	for _, c := range []struct {
		name           string
		history        recovery.History
		policy         recovery.Policy
		waited         time.Duration // for the report, which arrives at 100 s
		age            time.Duration // of the marker
		start, promote time.Duration // what is left of the pause after each
	}{
		{name: "the first process to ask", start: 2 * time.Second, promote: 4 * time.Second},
		{name: "a later one counts from the marker", age: 1500 * ms, start: 500 * ms, promote: 2500 * ms},
		{name: "so it may not wait at all", age: 4 * time.Second},
		{name: "nor does one that was idle", history: earlier, policy: recovery.Policy{LastAnswer: at(70)}, age: 20 * time.Second},
		{name: "or has failed before the marker", history: earlier, policy: recovery.Policy{LastFailure: at(79)}, age: 20 * time.Second},
		{name: "or is far away", waited: 3 * time.Second, age: 20 * time.Second},
		{
			name: "one that has failed since", history: earlier, policy: recovery.Policy{LastFailure: at(99)}, age: 20 * time.Second,
			start: time.Second, promote: 3 * time.Second,
		},
		{
			name: "or has stayed with the old server", history: earlier, policy: recovery.Policy{LastAnswer: at(99)}, age: 20 * time.Second,
			start: time.Second, promote: 3 * time.Second,
		},
		{
			name: "or has waited through an outage", history: earlier, waited: 3 * time.Second, age: 20 * time.Second,
			start: 2 * time.Second, promote: 4 * time.Second,
		},
		{name: "but not after a TTL", history: earlier, policy: recovery.Policy{LastFailure: at(99)}, age: 31 * time.Second},
	} {
		restarted := report("id", c.age+5*time.Second)
		restarted.HasLoadedKeys = true
		for want, r := range map[*time.Duration]recovery.Report{&c.start: restarted, &c.promote: promoted("run", "id")} {
			t.Run(c.name+"/promotion "+r.Promotion, func(t *testing.T) {
				c.policy.RiskPeriod = policy.RiskPeriod
				h, e := c.history.WithReport(r, c.policy, at(100).Add(-c.waited), at(100))
				require.True(t, e.NeedsMarker() || e.MayShortenPause())

				h, e = h.WithMarker(e, recovery.Marker{Since: 1, Age: c.age}, at(100))
				require.Equal(t, *want, max(e.PauseEnd.Sub(at(100)), 0))
				require.Contains(t, h.Conditions(policy, at(100).Add(*want)).ServingIDs, "id")
				require.False(t, e.NeedsMarker() || e.MayShortenPause())

				_, again := h.WithMarker(e, recovery.Marker{Since: 2}, at(101))
				require.Same(t, e, again, "a further answer does not prolong the pause")
			})
		}
	}
}

func TestWithoutAMarkerARestartHasAPauseAndAPromotionHasNone(t *testing.T) {
	r := report("run", 10*time.Second)
	r.HasLoadedKeys = true
	h, e := recovery.History{}.WithReport(r, policy, at(100), at(100))
	_, e = h.WithMarker(e, recovery.Marker{IsRejected: true}, at(100))
	require.Equal(t, at(102), e.PauseEnd)
	require.Positive(t, e.MaxRestoreAge(true))

	h, e = recovery.History{}.WithReport(promoted("run", "id"), policy, at(90), at(90))
	require.Equal(t, recovery.Pausing, h.State(at(100)), "the time does not run while the master takes no writes")
	require.NotContains(t, h.Conditions(policy, at(100)).ServingIDs, "id")
	h, e = h.WithMarker(e, recovery.Marker{IsRejected: true}, at(100))
	require.Equal(t, recovery.Serving, h.State(at(100)))
	_, e = h.WithMarker(e, recovery.Marker{Since: 1}, at(101))
	require.Equal(t, at(105), e.PauseEnd, "another Locker may have the permission")
}

func TestWhichStartsGetAMarker(t *testing.T) {
	short := recovery.Policy{RiskPeriod: recovery.RiskPeriod(time.Second)}
	wants := func(h recovery.History, age time.Duration, hasLoadedKeys bool) bool {
		r := report("run", age)
		r.HasLoadedKeys = hasLoadedKeys
		_, e := h.WithReport(r, short, at(100), at(100))
		return e.OthersNeedMarker(at(100))
	}
	require.False(t, wants(recovery.History{}, 0, false), "a new Redis stays empty")
	require.True(t, wants(recovery.History{}.WithOutage(), 0, false))
	require.True(t, wants(recovery.History{}, 5*time.Second, true), "for the processes with a longer TTL")
	require.False(t, wants(recovery.History{}, 10*time.Minute, true))
}

func TestAFailbackIsANewEpochButTheEndOfTheBacklogIsNone(t *testing.T) {
	h, first := recovery.History{}.WithReport(report("run", time.Hour), policy, at(0), at(0))
	h, back := h.WithReport(promoted("run", "id"), policy, at(10), at(10))
	require.NotEqual(t, first.ID(), back.ID())
	_, unmarked := h.WithReport(report("run", 2*time.Hour), policy, at(4000), at(4000))
	require.False(t, unmarked.NeedsMarker(), "no marker can be written any more")

	h, back = h.WithMarker(back, recovery.Marker{Since: 1}, at(10))
	_, later := h.WithReport(report("run", 2*time.Hour), policy, at(4000), at(4000))
	require.Same(t, back, later)
}

func TestWithReplicationTheFingerprintIsTheReplicationID(t *testing.T) {
	r := report("run", time.Hour)
	r.Replication = recovery.Replication{ID: "id", IsActive: true}
	h := learn(recovery.History{}, r, at(0))
	require.Equal(t, recovery.Fingerprint{Value: "id", IsReplicationID: true}, h.Conditions(policy, at(0)).Fingerprint)

	r.Replication.IsActive = false
	require.Equal(t, recovery.Fingerprint{Value: "fingerprint of run"}, learn(h, r, at(1)).Conditions(policy, at(1)).Fingerprint)
}

func TestOneRequestASecondChecksMoreThanTheFingerprintAndAllDoAfterAnIdleTime(t *testing.T) {
	for isReplicated, want := range map[bool]string{false: "id", true: ""} {
		r := report("run", time.Hour)
		r.Replication = recovery.Replication{ID: "id", IsActive: isReplicated}
		h := learn(recovery.History{}, r, at(0))
		usual := h.Conditions(policy, at(0)).Fingerprint
		require.False(t, h.NeedsRefresh(at(0.999)))
		require.True(t, h.NeedsRefresh(at(1)))
		require.Equal(t, want, h.ConditionsForRefresh(policy, at(1)).Fingerprint.Value)
		require.False(t, h.WithRefresh(at(1)).NeedsRefresh(at(1.5)))
		require.Equal(t, usual, h.WithRefresh(at(1)).Conditions(policy, at(1)).Fingerprint)
		require.Equal(t, want, h.WithRefresh(at(2)).Conditions(policy, at(2)).Fingerprint.Value)
		require.Equal(t, usual, h.WithRefresh(at(2)).WithRefresh(at(3)).Conditions(policy, at(3)).Fingerprint)
	}
}

func TestAnAnswerWithoutAReportMayBeOfTheMasterBefore(t *testing.T) {
	h := learn(learn(recovery.History{}, promoted("a", "first"), at(0)), promoted("b", "second"), at(100))
	require.Empty(t, h.PromotionOf(at(99)))
	require.Equal(t, "second", h.PromotionOf(at(101)))
}

func TestAPromotedMasterGetsEachLeaseThatItHasNotGranted(t *testing.T) {
	e := &recovery.Epoch{RunID: "run", Promotion: "id", Started: at(100), Seen: at(100), PauseEnd: at(104)}
	require.False(t, recovery.NewLeaseState(at(105), at(135), "id").WithExtension(at(115), at(145)).MayBeLostIn(e))

	c := recovery.NewLeaseState(at(105), at(135), "old master")
	require.True(t, c.MayBeLostIn(e), "the old master may grant after the promotion")
	c = c.WithRestoreReply(e, c.End(), at(106))
	require.False(t, c.NeedsRestore(e, at(107)))

	c = c.WithExtension(at(110), at(140))
	require.True(t, c.NeedsRestore(e, at(110)), "and extend")
	require.False(t, c.MayBeLostIn(e), "a key that is gone now was deleted")
	require.False(t, c.WithExtension(at(160), at(190)).NeedsRestore(e, at(161)))
}

func TestFromWhichAgeAPromotedMasterTakesNoKeyBack(t *testing.T) {
	require.Equal(t, recovery.PromotionPause, (&recovery.Epoch{Promotion: "id"}).MaxRestoreAge(false))
	require.Zero(t, (&recovery.Epoch{Promotion: "id", Marker: recovery.Marker{IsRejected: true}}).MaxRestoreAge(true))
}
