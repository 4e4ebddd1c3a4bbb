package probe_test

import (
	"cmp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/lilith/distlock/internal/transport/probe"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const ms, second = time.Millisecond, time.Second

// A setting changes the facts of a row.
type setting func(*probe.Facts)

func noPipelinePool(f *probe.Facts) { f.HasPipelinePool = false }
func fixedTimeout(f *probe.Facts)   { f.CanShortenTimeout = false }

// plan plans a round. Unless a row says otherwise, the client has a ReadTimeout of 30 s and both pools, and no lease waits.
func plan(f probe.Facts, s setting) probe.Round {
	f.ReadTimeout, f.LeaseLeft, f.NodeTimeout = cmp.Or(f.ReadTimeout, 30*second), cmp.Or(f.LeaseLeft, time.Hour), 200*ms
	f.HasPipelinePool, f.CanShortenTimeout = true, true
	if s != nil {
		s(&f)
	}
	return probe.Plan(f)
}

func TestHowManyProbesLeave(t *testing.T) {
	for situation, row := range map[string]struct {
		facts   probe.Facts
		setting setting
		probes  int
		reason  probe.Reason
	}{
		"a server hangs": {probe.Facts{Free: 20}, nil, 1, probe.EachConnection},
		"a firewall has forgotten idle connections": {probe.Facts{Idle: 5, Free: 6}, nil, 6, probe.EachConnection},
		"the program needs the rest of its pool":    {probe.Facts{Idle: 5, Free: 5}, nil, 5, probe.RestOfQuota},
		"the program's commands fill the pool":      {probe.Facts{Silence: 6 * second}, nil, 0, probe.RestOfQuota},

		"without pipelines, dead connections fill the quota": {probe.Facts{Idle: 7}, noPipelinePool, 8, probe.EachConnection},
		"without pipelines, only early renewals wait":        {probe.Facts{OnlyEarly: true, Idle: 7, Free: 3}, noPipelinePool, 3, probe.RestOfQuota},
		"without pipelines, a server hangs for longer": {
			probe.Facts{IsRepeat: true, Idle: 7}, noPipelinePool, 0, probe.RestOfQuota,
		},

		"a silence under 5 s has used up the quota": {probe.Facts{IsRepeat: true, Silence: 5*second - 1}, nil, 0, probe.RestOfQuota},
		"a silence of 5 s has used up the quota":    {probe.Facts{IsRepeat: true, Silence: 5 * second, Idle: 7}, nil, 1, probe.LongSilence},
		"a silence of 5 s has left connections": {
			probe.Facts{IsRepeat: true, Silence: 5 * second, Free: 1}, nil, 1, probe.EachConnection,
		},
		"the default ReadTimeout frees the quota anyway": {
			probe.Facts{IsRepeat: true, Silence: 5 * second, ReadTimeout: 5 * second}, nil, 0, probe.RestOfQuota,
		},
		"the client's connections have no deadlines": {
			probe.Facts{IsRepeat: true, Silence: 5 * second}, fixedTimeout, 0, probe.RestOfQuota,
		},

		"a lease can wait for the next round":    {probe.Facts{IsRepeat: true, LeaseLeft: 2 * second}, nil, 0, probe.RestOfQuota},
		"a lease cannot wait for the next round": {probe.Facts{IsRepeat: true, LeaseLeft: 2*second - 1}, nil, 1, probe.LeaseEnds},

		"with MinReplicas, a silence under 2 s": {
			probe.Facts{IsRepeat: true, HasTwoLanes: true, Silence: 2*second - 1}, nil, 0, probe.RestOfQuota,
		},
		"with MinReplicas, a silence of 2 s": {
			probe.Facts{IsRepeat: true, HasTwoLanes: true, Silence: 2 * second}, nil, 1, probe.LongSilence,
		},
		"a confirmation finds the quota used up": {probe.Facts{HasTwoLanes: true, IsConfirmationLane: true}, nil, 1, probe.ConfirmationDue},
	} {
		t.Run(situation, func(t *testing.T) {
			round := plan(row.facts, row.setting)
			require.Equal(t, row.reason, round.Reason)
			require.Equal(t, row.probes, round.Probes)
			require.Equal(t, strings.HasPrefix(string(row.reason), "last resort"), round.Reason.IsLastResort())
		})
	}
}

func TestWhenAPingMakesRoom(t *testing.T) {
	for situation, row := range map[string]struct {
		facts probe.Facts
		want  bool
	}{
		"a gateway has forgotten a full pool":    {probe.Facts{IsPoolFull: true, Idle: 1, Free: 1}, true},
		"go-redis can still dial":                {probe.Facts{Idle: 1, Free: 5}, false},
		"all connections are in use":             {probe.Facts{IsPoolFull: true, Free: 5}, false},
		"the idle connections are the program's": {probe.Facts{IsPoolFull: true, Idle: 7}, false},
		"the last resort needs evidence first":   {probe.Facts{IsPoolFull: true, Idle: 7, IsConfirmationLane: true}, false},
	} {
		t.Run(situation, func(t *testing.T) {
			round := plan(row.facts, nil)
			require.Equal(t, row.want, round.MakesRoom)
			require.Equal(t, 100*ms, round.PingTimeout)
		})
	}
}

func TestWhenPingsStandInForTheProbes(t *testing.T) {
	for situation, row := range map[string]struct {
		facts   probe.Facts
		setting setting
		want    bool
	}{
		"the idle connections are the program's": {probe.Facts{Idle: 7, Free: 3}, noPipelinePool, true},
		"a pause of writes goes on":              {probe.Facts{IsRepeat: true, Idle: 7, Free: 3}, noPipelinePool, true},
		"there is only one probe":                {probe.Facts{Free: 3}, noPipelinePool, false},
		"the probes have a pool of their own":    {probe.Facts{Idle: 7, Free: 20}, nil, false},
	} {
		t.Run(situation, func(t *testing.T) { require.Equal(t, row.want, plan(row.facts, row.setting).PingsFirst) })
	}
}

func TestTheTimeUntilTheNextRound(t *testing.T) {
	for situation, row := range map[string]struct {
		facts   probe.Facts
		setting setting
		want    time.Duration
	}{
		"many connections are left":                  {probe.Facts{Free: 20}, nil, 500 * ms},
		"a few must last until the last resort":      {probe.Facts{Free: 4, Silence: second}, nil, second},
		"with MinReplicas, the last resort is early": {probe.Facts{Free: 2, HasTwoLanes: true}, nil, second},
		"a few must last until a short ReadTimeout":  {probe.Facts{Free: 4, ReadTimeout: 3 * second}, nil, 750 * ms},
		"the last resort has not helped":             {probe.Facts{Free: 20, Silence: 5 * second}, nil, 1250 * ms},
		"the client allows no last resort":           {probe.Facts{Free: 20}, fixedTimeout, 1500 * ms},
		"no connection is left":                      {probe.Facts{}, nil, 2 * second},
		"the round exceeds the quota":                {probe.Facts{Idle: 7, Silence: 4 * second}, noPipelinePool, second},
		"a lease needs another round":                {probe.Facts{LeaseLeft: 1600 * ms}, nil, 800 * ms},
		"the network swallows logins":                {probe.Facts{IsRepeat: true, Free: 20, LoginHangs: true}, nil, 500 * ms},
		"writes are paused, but logins succeed":      {probe.Facts{IsRepeat: true, Free: 20}, nil, second},
	} {
		t.Run(situation, func(t *testing.T) { require.Equal(t, row.want, plan(row.facts, row.setting).Interval) })
	}
}
