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

func TestWhenThePauseOfAPromotionEnds(t *testing.T) {
	var unknown recovery.History
	earlier := learn(unknown, report("old master", time.Hour), at(0))
	for _, c := range []struct {
		name    string
		history recovery.History
		marker  recovery.Marker
		left    time.Duration // of the pause
	}{
		{name: "the first process to notice", marker: recovery.Marker{Since: 1}, left: 4 * time.Second},
		{name: "a later one counts from the marker", marker: recovery.Marker{Since: 1, Age: 3 * time.Second}, left: time.Second},
		{name: "so it may not wait at all", marker: recovery.Marker{Since: 1, Age: 4 * time.Second}},
		{name: "unless it knew the old master", history: earlier, marker: recovery.Marker{Since: 1, Age: 20 * time.Second}, left: 4 * time.Second},
		{name: "or has met an outage", history: unknown.WithOutage(), marker: recovery.Marker{Since: 1, Age: 20 * time.Second}, left: 4 * time.Second},
		{name: "a promotion that is older than the TTL", history: earlier, marker: recovery.Marker{Since: 1, Age: 31 * time.Second}},
		{name: "no marker can be written", history: earlier, marker: recovery.Marker{IsRejected: true}},
	} {
		t.Run(c.name, func(t *testing.T) {
			h, e := c.history.WithReport(promoted("run", "id"), policy, at(90), at(90))
			require.Equal(t, recovery.Pausing, h.State(at(100)), "the time does not run while the master takes no writes")
			require.NotContains(t, h.Conditions(policy, at(100)).ServingIDs, "id")

			h, e = h.WithMarker(e, c.marker, policy, at(100))
			require.Equal(t, c.left, max(e.PauseEnd.Sub(at(100)), 0))
			require.Contains(t, h.Conditions(policy, at(100).Add(c.left)).ServingIDs, "id")

			_, again := h.WithMarker(e, recovery.Marker{Since: 2}, policy, at(101))
			require.Same(t, e, again, "a further answer does not prolong the pause")
		})
	}
}

func TestAFailbackIsANewEpochButTheEndOfTheBacklogIsNone(t *testing.T) {
	h, first := recovery.History{}.WithReport(report("run", time.Hour), policy, at(0), at(0))
	h, back := h.WithReport(promoted("run", "id"), policy, at(10), at(10))
	require.NotEqual(t, first.ID(), back.ID())
	_, unmarked := h.WithReport(report("run", 2*time.Hour), policy, at(4000), at(4000))
	require.False(t, unmarked.NeedsMarker(), "no marker can be written any more")

	h, back = h.WithMarker(back, recovery.Marker{Since: 1}, policy, at(10))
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
	c = c.WithRestoreReply(e, c, at(106))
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
