package clock

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A fakeMachine can be suspended by a test.
type fakeMachine struct {
	elapsed, slept time.Duration
	set            time.Duration // by how much the wall clock was set forward

	calls int
	// before and after are called once, before and after the next call of suspended.
	before, after func()
}

var epoch = time.Unix(1_800_000_000, 0)

func (s *fakeMachine) now() (time.Time, time.Duration) {
	return epoch.Add(s.elapsed + s.slept + s.set), s.elapsed
}

func (s *fakeMachine) suspended(time.Duration) time.Duration {
	s.calls++
	once(&s.before)
	answer := s.slept
	once(&s.after)
	return answer
}

func once(f *func()) {
	if do := *f; do != nil {
		*f = nil
		do()
	}
}

// newTracker returns a tracker that has just read a machine.
func newTracker(t *testing.T) (*suspendTracker, *fakeMachine) {
	t.Helper()
	a, m := new(suspendTracker), &fakeMachine{elapsed: time.Hour}
	elapsed, wall := read(a, m)
	require.Equal(t, time.Hour, elapsed)
	require.Equal(t, epoch.Add(time.Hour), wall)
	require.Equal(t, 1, m.calls, "the first reading asks the kernel")
	m.calls = 0
	return a, m
}

func TestTheKernelIsAskedIfTheClocksMoveApart(t *testing.T) {
	for name, c := range map[string]struct {
		slept, passed, set time.Duration
		calls              bool
	}{
		"nothing has happened":              {},
		"some time has passed":              {passed: 9 * time.Millisecond},
		"the clocks were read with a pause": {passed: time.Millisecond, set: 100 * time.Microsecond},
		"a suspend":                         {slept: time.Hour, calls: true},
		"a suspend as short as is noticed":  {slept: time.Millisecond, passed: time.Millisecond, calls: true},
		"a wall clock that was set back":    {passed: time.Millisecond, set: -time.Second, calls: true},
		"a wall clock that was set forward": {passed: time.Millisecond, set: time.Second, calls: true},
		"a suspend that a clock set back hides, after a while": {
			slept: time.Hour, passed: 10 * time.Millisecond, set: -time.Hour, calls: true,
		},
		"a delayed reading": {passed: -time.Nanosecond, calls: true},
	} {
		t.Run(name, func(t *testing.T) {
			a, m := newTracker(t)
			m.slept, m.elapsed, m.set = c.slept, m.elapsed+c.passed, c.set
			elapsed, wall := read(a, m)
			require.Equal(t, c.calls, m.calls > 0)
			require.Equal(t, time.Hour+c.passed+c.slept, elapsed)
			require.Equal(t, epoch.Add(elapsed+c.set), wall)
			m.calls = 0
			_, _ = read(a, m)
			require.Zero(t, m.calls, "the answer is known")
		})
	}
}

func TestASuspendBeforeTheKernelAnswersIsCounted(t *testing.T) {
	a, m := newTracker(t)
	m.elapsed += maxStaleness
	m.before = func() { m.slept = time.Minute }
	elapsed, wall := read(a, m)
	require.Equal(t, time.Hour+maxStaleness+time.Minute, elapsed)
	require.Equal(t, epoch.Add(elapsed), wall, "the wall-clock time is not from before the suspend")
}

func TestASuspendAfterTheKernelHasAnsweredIsCountedByTheNext(t *testing.T) {
	a, m := newTracker(t)
	m.slept = time.Minute
	// The reader asks the kernel four times. Then it reads the clocks once more.
	m.after = func() { m.after = func() { m.after = func() { m.after = func() { m.slept += time.Hour } } } }
	_, _ = read(a, m)
	require.Zero(t, m.elapsed-time.Hour)
	elapsed, _ := read(a, m)
	require.Equal(t, time.Hour+time.Minute+time.Hour, elapsed)
}

func TestASecondReaderSeesASuspendWhileTheFirstIsStillAsking(t *testing.T) {
	a, m := newTracker(t)
	m.slept = time.Minute
	m.before = func() {
		elapsed, _ := read(a, m)
		require.Equal(t, time.Hour+time.Minute, elapsed)
	}
	elapsed, _ := read(a, m)
	require.Equal(t, time.Hour+time.Minute, elapsed)
}

func TestADelayedReaderDoesNotHideASuspend(t *testing.T) {
	a, m := newTracker(t)
	m.elapsed += maxStaleness
	m.after = func() { // the first reader has an old value
		m.slept = time.Minute
		elapsed, _ := read(a, m)
		require.Equal(t, time.Hour+maxStaleness+time.Minute, elapsed)
	}
	_, _ = read(a, m)
	elapsed, _ := read(a, m)
	require.Equal(t, time.Hour+maxStaleness+time.Minute, elapsed)
}

func TestADelayBetweenTwoClockReadingsIsNoSuspend(t *testing.T) {
	a, m := newTracker(t)
	m.elapsed += maxStaleness
	delayed := &delayedMachine{fakeMachine: m, by: time.Second}
	elapsed, _ := read(a, delayed)
	require.Equal(t, time.Hour+maxStaleness+time.Second, elapsed)
	require.Zero(t, a.suspended.Load())
}

// A delayedMachine advances its clock before it answers the first call of suspended.
type delayedMachine struct {
	*fakeMachine
	by time.Duration
}

func (h *delayedMachine) suspended(elapsed time.Duration) time.Duration {
	h.elapsed += h.by
	h.by = 0
	return h.fakeMachine.suspended(elapsed) + h.elapsed - elapsed
}

func read(t *suspendTracker, c clocks) (time.Duration, time.Time) {
	wall, elapsed := c.now()
	return t.add(c, wall, elapsed)
}
