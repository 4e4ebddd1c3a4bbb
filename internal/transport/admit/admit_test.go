package admit_test

import (
	"cmp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/lilith/distlock/internal/transport/admit"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const us, ms = time.Microsecond, time.Millisecond

type facts = admit.Facts

type row struct {
	facts  facts
	n      int
	reason admit.Reason
}

// check runs a table whose keys are situations. Unless a row says otherwise, 500 requests are queued for a window of
// 100, the quota has 23 connections, and each flight has one request.
func check(t *testing.T, pipelines bool, freeConnections int, table map[string]row) {
	for situation, r := range table {
		t.Run(situation, func(t *testing.T) {
			f := r.facts
			f.Queued, f.Window, f.Quota = cmp.Or(f.Queued, 500), cmp.Or(f.Window, 100), cmp.Or(f.Quota, 23)
			f.Flights, f.InFlight, f.Pipelines = cmp.Or(f.Flights, min(f.InFlight, 1)), cmp.Or(f.InFlight, f.Flights), pipelines
			n, why := admit.Next(&f, func() int { return freeConnections })
			require.Equal(t, r.reason, why)
			require.Equal(t, r.n, n)
		})
	}
}

func TestAnIdleLaneSendsNothing(t *testing.T) {
	n, why := admit.Next(&facts{Window: 100, Pipelines: true}, nil)
	require.Equal(t, admit.QueueEmpty, why)
	require.Zero(t, n)
}

func TestHowMuchTheWindowLetsThrough(t *testing.T) {
	check(t, true, 1, map[string]row{
		"a burst begins":                        {facts{}, 50, admit.WithinWindow},
		"a burst meets an open window":          {facts{Window: 1024}, 128, admit.WithinWindow},
		"a burst nearly fills the window":       {facts{InFlight: 99, OthersInFlight: true}, 1, admit.WithinWindow},
		"a burst has filled the window":         {facts{InFlight: 100, OthersInFlight: true}, 0, admit.WindowFull},
		"the window has closed behind a burst":  {facts{InFlight: 300, OthersInFlight: true}, 0, admit.WindowFull},
		"confirmations wait for a slow replica": {facts{InFlight: 300, IsConfirmationLane: true}, 128, admit.Confirmations},

		"renewals of long leases meet a full window": {facts{InFlight: 100, Renewals: 30}, 0, admit.WindowFull},
		"urgent renewals meet a full window":         {facts{InFlight: 100, Renewals: 40, Urgent: 30}, 30, admit.UrgentPass},
		"urgent renewals fit into the window":        {facts{InFlight: 70, Renewals: 40, Urgent: 30}, 30, admit.WithinWindow},
		"many urgent renewals meet a closed window": {
			facts{Window: 8, InFlight: 16, Renewals: 90, Urgent: 80}, 16, admit.UrgentPass,
		},
		"the most urgent renewals get a short pipeline": {facts{Window: 8, Renewals: 80, Urgent: 80}, 4, admit.WithinWindow},

		"renewals alone fill the window":        {facts{InFlight: 100}, 4, admit.TurnForOthers},
		"urgent renewals alone fill the window": {facts{InFlight: 100, Renewals: 30, Urgent: 30}, 34, admit.TurnForOthers},
		"other requests have had their turn": {
			facts{InFlight: 100, Renewals: 30, Urgent: 30, OthersInFlight: true}, 30, admit.UrgentPass,
		},
	})
}

func TestAHeadStartAfterAPause(t *testing.T) {
	after := func(change func(*facts)) facts {
		f := facts{WasProbed: true, RoundTrip: time.Second, Renewals: 40, LeaseLeft: time.Second, SinceAnswer: 5*ms - 1}
		change(&f)
		return f
	}
	check(t, true, 1, map[string]row{
		"a lease is nearly used up":      {after(func(*facts) {}), 4, admit.HeadStart},
		"some requests are in flight":    {after(func(f *facts) { f.InFlight = 7 }), 1, admit.HeadStart},
		"eight renewals have left":       {after(func(f *facts) { f.InFlight = 8 }), 0, admit.HeadStartFull},
		"the other renewals cannot wait": {after(func(f *facts) { f.SinceAnswer++ }), 50, admit.WithinWindow},
		"all leases have more time":      {after(func(f *facts) { f.LeaseLeft++ }), 50, admit.WithinWindow},
		"only attempts wait":             {after(func(f *facts) { f.Renewals, f.LeaseLeft = 0, 0 }), 50, admit.WithinWindow},
		"the server is always that slow": {after(func(f *facts) { f.WasProbed = false }), 50, admit.WithinWindow},
	})
}

func TestWhetherAnotherPipelineMayStart(t *testing.T) {
	check(t, true, 1, map[string]row{
		"the server hangs": {facts{Flights: 1, IsOverdue: true}, 0, admit.Overdue},

		"many callers return one after the other": {facts{InFlight: 31, Queued: 10}, 0, admit.TooShort},
		"a third of the callers have returned":    {facts{InFlight: 30, Queued: 10}, 50, admit.WithinWindow},
		"eight callers share a server":            {facts{InFlight: 8, Queued: 1}, 0, admit.TooShort},
		"a few callers do not wait for others":    {facts{InFlight: 7, Queued: 1}, 50, admit.WithinWindow},

		"a nearby server has two flights": {facts{Flights: 2}, 50, admit.WithinWindow},
		"a nearby server has three flights": {
			facts{Flights: 3, Quickest: 500 * us, OldestFlight: 5*ms - 1}, 0, admit.TooManyFlights,
		},
		"a nearby server is slow":            {facts{Flights: 7, OldestFlight: 5 * ms}, 50, admit.WithinWindow},
		"a distant server has seven flights": {facts{Flights: 7, Quickest: 500*us + 1}, 50, admit.WithinWindow},
		"a distant server has eight flights": {facts{Flights: 8, Quickest: ms}, 0, admit.TooManyFlights},
		"a nearby node of a quorum is busy":  {facts{Flights: 1, HasSiblings: true}, 0, admit.TooManyFlights},
		"a distant node of a quorum is busy": {facts{Flights: 1, HasSiblings: true, Quickest: ms}, 50, admit.WithinWindow},
		"a nearby server has a tiny pool":    {facts{Flights: 2, Quota: 2}, 0, admit.TooManyFlights},
		"a distant server has a tiny pool":   {facts{Flights: 4, Quota: 4, Quickest: ms}, 0, admit.TooManyFlights},
		"seven flights wait for replicas":    {facts{Flights: 7, HasTwoLanes: true, IsConfirmationLane: true}, 128, admit.Confirmations},
		"eight flights wait for replicas":    {facts{Flights: 8, HasTwoLanes: true, IsConfirmationLane: true}, 0, admit.TooManyFlights},
		"confirmations share a small pool": {
			facts{Flights: 5, Quota: 10, HasTwoLanes: true, IsConfirmationLane: true}, 0, admit.TooManyFlights,
		},
	})
}

func TestWhetherAnotherRequestMayLeaveWithoutPipelines(t *testing.T) {
	check(t, false, 1, map[string]row{
		"each caller needs a connection":        {facts{Flights: 22, Queued: 1}, 1, admit.WithinWindow},
		"a slow server has closed the window":   {facts{Flights: 8, Window: 8, OthersInFlight: true}, 0, admit.WindowFull},
		"the rest of the pool is the program's": {facts{Flights: 23}, 0, admit.TooManyFlights},
		"with MinReplicas, ten callers wait":    {facts{Flights: 10, HasTwoLanes: true}, 1, admit.WithinWindow},
		"confirmations need half of the quota":  {facts{Flights: 11, HasTwoLanes: true}, 0, admit.TooManyFlights},
		"confirmations have a pool of their own": {
			facts{Flights: 7, Quota: 10, HasTwoLanes: true, IsConfirmationLane: true}, 1, admit.Confirmations,
		},
		"confirmations fill their own pool": {facts{Flights: 8, HasTwoLanes: true, IsConfirmationLane: true}, 0, admit.TooManyFlights},
	})
}

func TestWhetherAFlightMayStartWithoutAFreeConnection(t *testing.T) {
	answered := func(ago, quickest time.Duration) facts {
		return facts{Flights: 1, HasAnswered: true, SinceAnswer: ago, Quickest: quickest}
	}
	check(t, true, 0, map[string]row{
		"dead connections fill the quota":                 {facts{}, 50, admit.WithinWindow},
		"the program keeps its pool busy":                 {answered(ms-1, 100*us), 50, admit.WithinWindow},
		"the program's commands block":                    {answered(ms, 100*us), 0, admit.QuotaUsedUp},
		"the program keeps the pool of a far server busy": {answered(40*ms-1, 20*ms), 50, admit.WithinWindow},
		"the program's commands block on a far server":    {answered(40*ms, 20*ms), 0, admit.QuotaUsedUp},
		"a new Locker finds the pool in use":              {facts{Flights: 1}, 0, admit.QuotaUsedUp},
	})
}

func TestWhenARenewalIsUrgent(t *testing.T) {
	require.Equal(t, 40*ms, admit.UrgentTime(99, 100, 10*ms), "the renewals fit into the window")
	require.Equal(t, 240*ms, admit.UrgentTime(80, 8, 10*ms), "hurried calls have closed the window")
}
