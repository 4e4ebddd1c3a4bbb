package transport

import (
	"net"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/scripts"
)

const lag = 10 * time.Millisecond

// causeLag keeps a measurement of s from the mutex for at least lag, as a burst of callers does. It returns how long r
// would wait for an answer just before the measurement ends.
func causeLag(t *testing.T, s *Sender, r *Request) time.Duration {
	t.Helper()
	s.mu.Lock()
	s.measureLag(s.now())
	time.Sleep(lag)
	s.measureLag(s.now()) // A further round of probes must not restart it.
	wait := r.allowedWaitWithLag()
	s.mu.Unlock()
	require.Eventually(t, func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		return s.laggingSince == 0
	}, time.Minute, time.Millisecond)
	return wait
}

// Virtual time has no lag. Package busy has the burst itself, on a real server.
func TestTheLagOfTheProcessLengthensOnlyTheReadTimeout(t *testing.T) {
	s := &Sender{epoch: time.Now().Add(-time.Second)}
	request := func(readTimeout, patience time.Duration) *Request {
		return &Request{
			sender: s, lane: &lane{readTimeout: readTimeout}, lagBefore: s.totalLag(),
			Timeout: 100 * time.Millisecond, Patience: patience,
		}
	}

	r := request(time.Second, time.Hour)
	require.GreaterOrEqual(t, causeLag(t, s, r), time.Second+2*lag, "it counts before it is over")
	require.GreaterOrEqual(t, causeLag(t, s, r), time.Second+4*lag, "it adds up")
	require.Equal(t, time.Second, r.allowedWait(), "probes are planned without it")
	require.Equal(t, time.Second, request(time.Second, time.Hour).allowedWaitWithLag(), "a later request gains nothing")

	require.Equal(t, time.Second+lag/2, causeLag(t, s, request(time.Second, time.Second+lag/2)), "half of the TTL")
	require.Equal(t, time.Hour, causeLag(t, s, request(NoTimeout, time.Hour)), "a client without a timeout")
	require.Equal(t, 350*time.Millisecond, causeLag(t, s, request(time.Second, 0)), "a NodeTimeout")

	r = request(time.Second, time.Second)
	r.Waited = time.Second / 2
	require.Equal(t, time.Second/2, causeLag(t, s, r), "earlier requests count against half of the TTL")
}

func TestAProcessThatAlwaysLagsStillGivesUpOnAHungServer(t *testing.T) {
	s := &Sender{epoch: time.Now(), pastLag: time.Minute}
	r := &Request{sender: s, lane: &lane{readTimeout: time.Second}, Timeout: time.Millisecond, Patience: time.Hour}
	require.Equal(t, 6*time.Second, r.allowedWaitWithLag())
}

// An awaited is a Receiver that is closed with the result.
type awaited chan struct{}

func (awaited) IsWanted() bool   { return true }
func (awaited) MayCopy() bool    { return false }
func (awaited) CopyRan()         {}
func (a awaited) Receive(Result) { close(a) }

func TestAnOverdueRequestGainsOnlyTheLagSinceSend(t *testing.T) {
	hung, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	client := redis.NewClient(&redis.Options{Addr: hung.Addr().String(), ReadTimeout: time.Hour, DialTimeout: time.Hour})
	s, ended := New(Of(client), Options{}), make(awaited)
	s.pastLag = 5 * time.Hour
	r := &Request{
		Eval: scripts.Extend.EvalOn("job", "token"), Context: t.Context(), Receiver: ended,
		Timeout: time.Millisecond, Patience: 10 * time.Hour, MaxDelay: 10 * time.Hour,
	}
	s.Send(r)
	defer func() {
		_, _ = client.Close(), hung.Close()
		<-ended
	}()
	require.Less(t, r.TimeLeft(), 2*time.Hour)
	require.Eventually(t, func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		return r.deadline() > r.sentAt+time.Hour
	}, time.Minute, time.Millisecond)
}

// The rows are those of the example in deadline.go.
func TestWhenARequestOfALockerWithTheDefaultsGivesUp(t *testing.T) {
	const ms, second, sentAt = time.Millisecond, time.Second, time.Hour
	progress := func(r *Request, at instant) { r.lane.othersAdvancedAt = sentAt + at }
	for name, c := range map[string]struct {
		change func(*Request)
		want   time.Duration
	}{
		"the server answers nothing": {func(*Request) {}, 5 * second},
		"the process lags":           {func(r *Request) { r.sender.pastLag = 2 * second }, 7 * second},
		"the call has waited":        {func(r *Request) { r.Waited = 4 * second }, second},
		"it has waited, and lags":    {func(r *Request) { r.Waited, r.sender.pastLag = 5*second, 2*second }, 2700 * ms},
		"there is a NodeTimeout":     {func(r *Request) { r.Patience = 0 }, 700 * ms},
		"other nodes have decided":   {(*Request).Unawaited, 700 * ms},
		"a silent server, hurried":   {func(r *Request) { r.Patience, r.wasSilent = 0, true }, 250 * ms},
		"a silent server, last try":  {func(r *Request) { r.Waited, r.wasSilent = 5*second, true }, 250 * ms},
		"an attempt has progressed":  {func(r *Request) { progress(r, 3*second) }, 8 * second},
		"a release has waited long":  {func(r *Request) { r.MaxDelay = 0; progress(r, 12*second) }, 17 * second},
		"an attempt has waited long": {func(r *Request) { progress(r, 12*second) }, 15 * second},
		"it keeps its progress":      {func(r *Request) { progress(r, second); r.Unawaited(); progress(r, 9*second) }, 1700 * ms},
	} {
		r := &Request{
			sender: &Sender{}, lane: &lane{readTimeout: 5 * second}, sentAt: sentAt, since: sentAt,
			Timeout: 200 * ms, Patience: 15 * second, MaxDelay: 15 * second,
		}
		c.change(r)
		require.Equal(t, c.want, r.deadline()-sentAt, name)
	}
}

// The numbers are those of the example at isDemoted.
func TestWhenAnAttemptWithADeadlineOfASecondIsDemoted(t *testing.T) {
	const ms, cohort = time.Millisecond, 1 << 27 // 134 ms
	r := &Request{sentAt: cohort + 100*ms, MaxDelay: time.Minute, usefulFor: time.Second}
	l := &lane{queue: []*Request{r}, lastAttemptAt: 2 * cohort}
	l.window.RoundTrip = 100 * ms
	for inQueue, demotedAfter := range map[time.Duration]instant{775 * ms: r.sentAt + 900*ms, 776 * ms: cohort + 700*ms} {
		l.window.PerRequest = inQueue
		require.False(t, l.isDemoted(r, demotedAfter))
		require.True(t, l.isDemoted(r, demotedAfter+1))
	}
	l.lastAttemptAt--
	require.False(t, l.isDemoted(r, time.Hour), "the newest cohort")
}
