package window_test

import (
	"cmp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/lilith/distlock/internal/transport/window"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	ms      = time.Millisecond
	written = time.Hour // when the flight of each row was written
)

type before = window.Window

// A flight is the answer of a row. Unless the row says otherwise, it has 100 requests, and no others were in flight.
type flight struct {
	took, leaseLeft                      time.Duration
	requests, answered, inFlight, queued int
}

// observe returns w after the answer to f. Unless the row says otherwise, w has a size of 100 and a target of 100 ms.
// Its server is 10 ms away, and has answered a request each millisecond.
func observe(w before, f flight) (window.Window, window.Reason) {
	w.Size, w.CallersTime, w.UsualPerRequest = cmp.Or(w.Size, 100), cmp.Or(w.CallersTime, 800*ms), cmp.Or(w.UsualPerRequest, ms)
	w.Quickest, w.Distance = cmp.Or(w.Quickest, 10*ms), cmp.Or(w.Distance, 10*ms)
	answered := cmp.Or(f.answered, 100)
	why := w.Observe(window.Answer{
		WrittenAt: written, Now: written + f.took, CallersTime: w.CallersTime,
		Requests: cmp.Or(f.requests, answered), Answered: answered, InFlight: cmp.Or(f.inFlight, answered), Queued: f.queued,
	}, func() time.Duration { return cmp.Or(f.leaseLeft, time.Hour) })
	return w, why
}

// eachRow runs check for each row of a table whose keys are situations.
func eachRow[Row any](t *testing.T, table map[string]Row, check func(*testing.T, Row)) {
	for situation, row := range table {
		t.Run(situation, func(t *testing.T) { check(t, row) })
	}
}

func TestTheFirstAnswerSetsEachMeasurement(t *testing.T) {
	w := window.New(5*time.Second, true)
	require.Equal(t, window.Window{UsualTime: 5 * time.Second, HasTwoLanes: true, Size: 128}, w)
	w.Observe(window.Answer{Now: 20 * ms, Requests: 64, Answered: 64, InFlight: 64, CallersTime: time.Second}, nil)
	require.Equal(t, window.Window{
		UsualTime: 5 * time.Second, HasTwoLanes: true, Size: 256, CallersTime: time.Second,
		RoundTrip: 20 * ms, Quickest: 20 * ms, Distance: 20 * ms, PerRequest: 20 * ms / 64, UsualPerRequest: 20 * ms / 64,
	}, w)
}

func TestAClockThatIsTooCoarseForAnAnswerCausesNoDivisionByZero(t *testing.T) {
	w, _ := observe(before{}, flight{took: 0})
	require.Equal(t, []time.Duration{1, 1, 1}, []time.Duration{w.RoundTrip, w.PerRequest, w.Quickest})
}

func TestTheTarget(t *testing.T) {
	type row struct {
		window window.Window
		want   time.Duration
	}
	eachRow(t, map[string]row{
		"a nearby server gets an eighth of the time":     {before{Distance: ms, Quickest: ms}, 100 * ms},
		"a distant server gets twice its distance":       {before{Distance: 200 * ms, Quickest: ms}, 400 * ms},
		"a master seems to have moved":                   {before{Distance: ms, Detour: 200 * ms, Quickest: ms}, 400 * ms},
		"other processes keep the server's backlog long": {before{Distance: 500 * ms, Quickest: ms}, 600 * ms},
		"the callers' deadline is near the round trip":   {before{Distance: 700 * ms, Quickest: 700 * ms}, 1050 * ms},
	}, func(t *testing.T, r row) {
		r.window.CallersTime = 800 * ms
		require.Equal(t, r.want, r.window.Target())
	})
}

func TestWhoseTimeSizesTheWindow(t *testing.T) {
	const earlier, usual = 100 * ms, 5 * time.Second
	type row struct {
		distance time.Duration
		answer   window.Answer
		want     time.Duration
	}
	eachRow(t, map[string]row{
		"patient attempts follow hurried ones":            {ms, window.Answer{CallersTime: time.Second}, time.Second},
		"releases are answered between hurried attempts":  {ms, window.Answer{SinceLastAttempt: earlier - 1}, earlier},
		"one hurried attempt has come and gone":           {ms, window.Answer{SinceLastAttempt: earlier}, usual},
		"renewals wait beside attempts that can succeed":  {50 * ms, window.Answer{RenewalsWait: true}, earlier},
		"renewals wait beside attempts that are hopeless": {51 * ms, window.Answer{RenewalsWait: true}, usual},
		"attempts are hopeless, but endanger no one else": {51 * ms, window.Answer{}, earlier},
	}, func(t *testing.T, r row) {
		w := window.Window{UsualTime: usual, Size: 100, CallersTime: earlier, Distance: r.distance, Quickest: r.distance}
		r.answer.Now, r.answer.Requests, r.answer.Answered = r.distance, 1, 1
		w.Observe(r.answer, nil)
		require.Equal(t, r.want, w.CallersTime)
	})
}

func TestTheDistance(t *testing.T) {
	type row struct {
		before before
		flight flight
		want   time.Duration
	}
	eachRow(t, map[string]row{
		"the master moves in light traffic":           {before{}, flight{took: 50 * ms, answered: 8}, 50 * ms},
		"a slow answer may have waited in the server": {before{}, flight{took: 50 * ms, answered: 8, inFlight: 9}, 10 * ms},
		"a flight was passed during its login":        {before{}, flight{took: 50 * ms, answered: 9, inFlight: 1}, 10 * ms},
		"the network has jitter":                      {before{Distance: 42 * ms}, flight{took: 10 * ms, answered: 1}, 40 * ms},
		"a lone request has met a pause":              {before{}, flight{took: 400 * ms, answered: 1}, 10 * ms},
	}, func(t *testing.T, r row) {
		w, _ := observe(r.before, r.flight)
		require.Equal(t, r.want, w.Distance)
	})
}

func TestTheSize(t *testing.T) {
	type row struct {
		before before
		flight flight
		size   int
		change window.Change
	}
	eachRow(t, map[string]row{
		"a burst finds room in the server":      {before{}, flight{took: 50 * ms}, 200, window.Fitted},
		"the server has room for far more":      {before{}, flight{took: 25 * ms}, 400, window.Fitted},
		"a quick flight may have passed others": {before{}, flight{took: 10 * ms, answered: 50}, 200, window.GrowthLimit},
		"a burst finds a very quick server":     {before{}, flight{took: 20 * ms, answered: 500}, 1024, window.Largest},
		"a burst just fills the window":         {before{}, flight{took: 20 * ms, answered: 256}, 1024, window.GrowthLimit},
		"the server is slow":                    {before{Size: 20}, flight{took: 250 * ms, answered: 20}, 8, window.Fitted},
		"the server has little to do":           {before{}, flight{took: 50 * ms, answered: 20}, 100, window.Kept},
		"the server keeps up exactly":           {before{}, flight{took: 100 * ms}, 100, window.Kept},
		"the server has slowed down":            {before{}, flight{took: 125 * ms}, 80, window.Fitted},
		"the server is very slow":               {before{Size: 20}, flight{took: time.Second, answered: 20}, 8, window.Smallest},

		"a failover to a distant master": {before{}, flight{took: 200 * ms}, 200, window.Fitted},
		"a lone request has met a pause ahead of a burst": {
			before{}, flight{took: 200 * ms, answered: 1, queued: 50}, 100, window.Kept,
		},

		"an overload has ended":       {before{Size: 8}, flight{took: 10 * ms, answered: 4, queued: 4}, 128, window.LightTraffic},
		"a burst has ended":           {before{Size: 900}, flight{took: 10 * ms, answered: 1}, 900, window.LightTraffic},
		"a closed window has a queue": {before{Size: 8}, flight{took: 100 * ms, answered: 4, queued: 5}, 8, window.Kept},

		// In the next four rows, one request is answered right after a long pipeline, at a higher rate than usual.
		"a lone renewal makes a busy server look quick": {
			before{Size: 50, Load: window.Busy}, flight{took: 30 * ms, requests: 1}, 100, window.CapacityLimit,
		},
		"a lone renewal makes a busy server at some distance look quick": {
			before{Size: 50, Distance: 25*ms - 1}, flight{took: 30 * ms, requests: 1}, 100, window.CapacityLimit,
		},
		"a distant server seems busy, but its rate is no capacity": {
			before{Size: 50, Distance: 25 * ms}, flight{took: 30 * ms, requests: 1}, 333, window.Fitted,
		},
		"an idle server has not shown its capacity": {
			before{Size: 50, Distance: 24 * ms}, flight{took: 24 * ms, answered: 35, requests: 1}, 140, window.GrowthLimit,
		},

		"a server that was much slower still misses a little": {
			before{Size: 50, UsualPerRequest: 5 * ms, Load: window.Busy}, flight{took: 125 * ms}, 80, window.Fitted,
		},
	}, func(t *testing.T, r row) {
		w, why := observe(r.before, r.flight)
		require.Equal(t, r.change, why.Change)
		require.Equal(t, r.size, w.Size)
	})
}

func TestAFlightThatTimesOut(t *testing.T) {
	type row struct {
		inFlight, size int
		change         window.Change
	}
	eachRow(t, map[string]row{
		"a few requests have met a hung server":             {8, 128, window.Kept},
		"a backlog may have outlasted the client's timeout": {9, 8, window.Smallest},
	}, func(t *testing.T, r row) {
		w := window.New(time.Second, false)
		require.Equal(t, window.Reason{Finding: window.NoAnswer, Change: r.change}, w.TimedOut(r.inFlight))
		require.Equal(t, r.size, w.Size)
	})
}
