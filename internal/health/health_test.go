package health_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/lilith/distlock/internal/health"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const ms = time.Millisecond

// write begins a pipeline that gets a connection at once.
func write(s *health.Server, now health.Instant, requests int) *health.Pipeline {
	p := new(health.Pipeline)
	s.Begin(p, now, requests)
	s.RecordWrite(p)
	return p
}

// An event happens to a server at now.
type event func(s *health.Server, now health.Instant)

func answer(state health.State) event {
	return func(s *health.Server, now health.Instant) { s.RecordAnswer(write(s, now-ms, 1), now, ms, state) }
}

func overtaken(s *health.Server, now health.Instant) {
	s.RecordOvertakenAnswer(write(s, now-time.Second, 1))
}

func failure(state health.State) event {
	return func(s *health.Server, now health.Instant) { s.RecordNoAnswer(write(s, now-ms, 1), now, nil, state) }
}

func TestEachEventLeadsToItsState(t *testing.T) {
	const healthy, failing, hanging, unreachable = health.Healthy, health.Failing, health.Hanging, health.Unreachable
	enter := []event{answer(healthy), answer(failing), failure(hanging), failure(unreachable)}
	for name, c := range map[string]struct {
		event event
		to    []health.State // from each state
	}{
		"nothing":            {func(*health.Server, health.Instant) {}, []health.State{healthy, failing, hanging, unreachable}},
		"a reply":            {answer(healthy), []health.State{healthy, healthy, healthy, healthy}},
		"an error reply":     {answer(failing), []health.State{failing, failing, failing, failing}},
		"an overtaken reply": {overtaken, []health.State{healthy, failing, healthy, healthy}},
		"an overdue answer":  {(*health.Server).ExpectAnswerBy, []health.State{hanging, hanging, hanging, unreachable}},
		"a timeout":          {failure(hanging), []health.State{hanging, hanging, hanging, hanging}},
		"a refused dial":     {failure(unreachable), []health.State{unreachable, unreachable, unreachable, unreachable}},
	} {
		for from, want := range c.to {
			s := health.NewServer()
			enter[from](s, time.Second)
			c.event(s, time.Minute)
			require.Equal(t, want, s.Status().At(time.Hour), "%s in state %d", name, from)
		}
	}
}

func TestADeadConnectionIsNotTheFaultOfAServerThatAnswers(t *testing.T) {
	s := health.NewServer()
	dead := write(s, 0, 1)
	answer(health.Healthy)(s, time.Second)
	s.RecordNoAnswer(dead, 5*time.Second, nil, health.Hanging)
	require.Equal(t, health.Healthy, s.Status().At(time.Hour))
}

func TestOneCallerInEachIntervalMayProbeOrRetry(t *testing.T) {
	s := health.NewServer()
	probes, retries := 0, 0
	for now := time.Second; now < 11*time.Second; now += ms {
		if s.ClaimProbe(now, time.Second, true) {
			probes++
		}
		if s.ClaimRetry(now) == 0 {
			retries++
		}
	}
	require.Equal(t, []int{10, 10}, []int{probes, retries})
	require.False(t, s.ClaimProbe(time.Minute, time.Second, false))
	answer(health.Healthy)(s, time.Minute)
	require.True(t, s.ClaimProbe(time.Minute, time.Second, false))
}

func TestEachSuccessWakesTwoSleepersOnce(t *testing.T) {
	var sleepers health.Sleepers
	var woken []int
	for i := range 6 {
		if remove := sleepers.Add(func() { woken = append(woken, i) }); i == 1 {
			remove()
		}
	}
	sleepers.RecordSuccesses(1)
	require.Equal(t, []int{0, 2}, woken)
	sleepers.RecordSuccesses(100)
	require.Equal(t, []int{0, 2, 3, 4, 5}, woken)
}

func TestOnlyABacklogThatSlowsTheServerDelays(t *testing.T) {
	for name, c := range map[string]struct {
		alone, loaded   time.Duration // the round trips of one request and of forty
		queued          int
		within, silence time.Duration
		delays          bool
	}{
		"a quick server":                {ms, 2 * ms, 10_000, time.Second, 0, false},
		"a distant server":              {200 * ms, 200 * ms, 10_000, time.Second, 0, false},
		"a short backlog":               {5 * ms, 200 * ms, 10, time.Second, 0, false},
		"a long backlog":                {5 * ms, 200 * ms, 200, time.Second, 0, true},
		"a backlog beyond the deadline": {5 * ms, 200 * ms, 300, time.Second, 0, true},
		"a patient caller":              {5 * ms, 200 * ms, 400, time.Minute, 0, true},
		"a server that hangs":           {5 * ms, 200 * ms, 300, time.Second, 2 * time.Second, false},
	} {
		s := health.NewServer()
		s.RecordAnswer(write(s, 0, 1), c.alone, c.alone, health.Healthy)
		now := c.alone
		d := health.Demand{TimeLeft: c.within, MaxSilence: time.Second, Queued: c.queued}
		for i := 1; i <= 20; i++ {
			roundTrip := c.alone + (c.loaded-c.alone)*time.Duration(i)/20
			now += 20 * ms
			s.RecordAnswer(write(s, now-roundTrip, 2*i), now, roundTrip, health.Healthy)
		}
		require.False(t, health.ShouldDelay(s, now, d), "a burst")
		now += 100 * ms
		require.Equal(t, c.delays, health.ShouldDelay(s, now+c.silence, d), name)
	}
}

func TestANetworkThatIsSuddenlyThreeTimesAsSlowDelaysNoAttempt(t *testing.T) {
	s := health.NewServer()
	s.RecordAnswer(write(s, 0, 1), 80*ms, 80*ms, health.Healthy)
	s.RecordAnswer(write(s, 80*ms, 16), 160*ms, 80*ms, health.Healthy)
	s.RecordAnswer(write(s, 160*ms, 16), 410*ms, 250*ms, health.Healthy)
	d := health.Demand{TimeLeft: time.Second, MaxSilence: time.Second, Queued: 50}
	require.False(t, health.ShouldDelay(s, 410*ms, d) || health.ShouldDelay(s, 510*ms, d))
}

func TestRequestsThatWaitForALoginStayInTheBacklogUntilItEndsOrHangs(t *testing.T) {
	for name, end := range map[string]func(*health.Server, *health.Pipeline){
		"an answer": func(s *health.Server, p *health.Pipeline) {
			s.RecordWrite(p)
			s.RecordAnswer(p, time.Second, 500*ms, health.Healthy)
		},
		"an answer whose write was hidden": func(s *health.Server, p *health.Pipeline) {
			s.RecordAnswer(p, time.Second, 0, health.Healthy)
		},
		"an answer many round trips later": func(s *health.Server, _ *health.Pipeline) {
			s.RecordAnswer(write(s, 500*ms, 10), 550*ms, 50*ms, health.Healthy)
		},
		"a failed login": func(s *health.Server, p *health.Pipeline) { s.RecordNoAnswer(p, time.Second, nil, health.Hanging) },
	} {
		s := health.NewServer()
		var loggingIn health.Pipeline
		s.Begin(&loggingIn, 0, 100)
		s.RecordAnswer(write(s, 0, 10), 50*ms, 50*ms, health.Healthy)
		require.True(t, health.ShouldRefuse(s, 50*ms, health.Demand{TimeLeft: 400 * ms}), "100 requests need 500 ms")
		end(s, &loggingIn)
		require.Equal(t, 1, write(s, time.Second, 1).Backlog, name)
	}
}

// The server's own Gate stays empty, as on all nodes of a quorum but the first.
func TestAnAnswerThatOvertakesOthersDoesNotOpenTheGate(t *testing.T) {
	s := health.NewServer()
	d := health.Demand{TimeLeft: time.Second, MaxSilence: time.Second, Queued: 60, AtGate: 1}
	s.RecordAnswer(write(s, 0, 80), 400*ms, 400*ms, health.Healthy) // 5 ms for each request
	require.True(t, health.ShouldDelay(s, 400*ms, d))

	write(s, 400*ms, 7)
	s.RecordAnswer(write(s, 400*ms, 1), 405*ms, 5*ms, health.Healthy)
	require.True(t, health.ShouldDelay(s, 405*ms, d))

	for now := 406 * ms; now < 410*ms; now += ms {
		s.RecordAnswer(write(s, now-ms, 40), now, ms, health.Healthy)
	}
	require.False(t, health.ShouldDelay(s, 410*ms, d), "the server has recovered")
}

func TestTheGateAdmitsTheNewestFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var gate health.Gate
		var room atomic.Bool
		admitted := make(chan int)
		for i, limit := range []time.Duration{time.Hour, time.Hour, time.Second} {
			ctx, cancel := context.WithTimeout(t.Context(), limit)
			defer cancel()
			go func() {
				if gate.Wait(ctx, health.Demand{TimeLeft: time.Hour}, time.Hour, func(health.Rule) bool { return !room.Swap(false) }) {
					admitted <- i
				}
			}()
			synctest.Wait()
		}
		time.Sleep(2 * time.Second)
		for _, want := range []int{1, 0} {
			room.Store(true)
			require.Equal(t, want, <-admitted)
		}
		require.Zero(t, gate.Waiting())
	})
}
