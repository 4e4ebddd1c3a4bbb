package recovery_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/recovery"
)

func TestAFloodOfShortPeriodsDoesNotDisplaceALongOne(t *testing.T) {
	var s recovery.Successes
	monthly := recovery.Success{End: at(3e6)}
	s.Add("monthly", monthly)
	for i := range 50_000 {
		s.Add(fmt.Sprint(i), recovery.Success{End: at(60)})
	}
	require.Equal(t, monthly, s.Take("monthly"))
	kept := 0
	for i := range 50_000 {
		if s.Take(fmt.Sprint(i)).End != 0 {
			kept++
		}
	}
	require.Equal(t, 9_999, kept)
}

func TestWhenAMissingRecordCountsAsLost(t *testing.T) {
	const period, soon, later = 24 * time.Hour, 60.0, 3 * 3600.0
	known := recovery.Success{Seen: at(1), End: at(0).Add(period)}
	before := learn(recovery.History{}, report("first", time.Hour), at(0))
	after := func(r recovery.Report) *recovery.Epoch { return learn(before, r, at(10)).Current() }
	withData := report("second", time.Second)
	withData.HasLoadedKeys = true
	same, empty, loaded := before.Current(), after(report("second", time.Second)), after(withData)
	emptyOfLate := learn(before, report("second", time.Second), at(later-60)).Current()
	for name, c := range map[string]struct {
		epochs                  []*recovery.Epoch
		isLostSoon, isLostLater bool
	}{
		"the same server":               {[]*recovery.Epoch{same}, false, false},
		"one that is not known":         {[]*recovery.Epoch{nil}, false, false},
		"one that was reached late":     {[]*recovery.Epoch{learn(recovery.History{}, withData, at(10)).Current()}, false, false},
		"an empty restart":              {[]*recovery.Epoch{emptyOfLate}, true, true},
		"one that is hours ago":         {[]*recovery.Epoch{empty}, true, false},
		"a restart with data":           {[]*recovery.Epoch{loaded}, true, false},
		"a failover":                    {[]*recovery.Epoch{after(promoted("replica", "id"))}, true, false},
		"a minority of a quorum":        {[]*recovery.Epoch{same, same, emptyOfLate}, false, false},
		"so many that a majority lacks": {[]*recovery.Epoch{same, emptyOfLate, emptyOfLate}, true, true},
	} {
		require.Equal(t, c.isLostSoon, known.IsLost(c.epochs, period, at(soon)), name)
		require.Equal(t, c.isLostLater, known.IsLost(c.epochs, period, at(later)), name)
	}
}

func TestARecordThatAnAppendOnlyFileHasKeptWasDeleted(t *testing.T) {
	p, withFile := policy, report("new", 0)
	p.LastAnswer, withFile.HasLoadedAOF = at(100), true
	_, e := learn(recovery.History{}, report("previous", 0), at(0)).WithReport(withFile, p, at(120), at(120))
	isLost := func(seen float64) bool {
		return recovery.Success{Seen: at(seen), End: at(3600)}.IsLost([]*recovery.Epoch{e}, time.Hour, at(130))
	}
	require.False(t, isLost(10))
	require.True(t, isLost(99), "the file may lack the last seconds")
}
