package timeouts_test

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/internal/test/tier"
	"github.com/lilith/distlock/sloglock"
)

// A logBuffer is safe for concurrent use.
type logBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (b *logBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func (b *logBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

func (b *logBuffer) config() distlock.Config {
	return distlock.Config{Trace: sloglock.New(slog.New(slog.NewTextHandler(b, nil)))}
}

// callFor starts calls at a rate, on so many keys, and waits for them. Each has a deadline of a second.
func callFor(l *distlock.Locker, d time.Duration, perSecond, keys int) {
	var calls sync.WaitGroup
	for i := range int(d.Seconds()) * perSecond {
		calls.Go(func() {
			ctx, cancel := context.WithTimeout(background, time.Second)
			defer cancel()
			_ = l.Do(ctx, fmt.Sprint("order:", i%keys), func(context.Context) error { time.Sleep(time.Second); return nil })
		})
		time.Sleep(time.Second / time.Duration(perSecond))
	}
	calls.Wait()
}

func TestAMinuteOfOutageAt500CallsASecondLogsFewLines(t *testing.T) {
	tier.Slow(t)
	redistest.Virtual(t, func(t *testing.T) {
		server, log := redistest.Start(t), new(logBuffer)
		l := newLocker(t, log.config(), server.Client())
		for i := range 50 {
			require.NoError(t, second(l.Acquire(background, fmt.Sprint("held:", i), distlock.WithTTL(time.Duration(i+5)*time.Second))))
		}
		server.Freeze()
		callFor(l, time.Minute, 500, 1000)
		server.Thaw()
		callFor(l, 20*time.Second, 1, 1000)
		require.LessOrEqual(t, strings.Count(log.String(), "\n"), 20, log)
		require.Regexp(t, "(?s)locks are failing[^\n]*"+server.Addr()+".*lease lost.*still failing.*locks work again", log.String())
	})
}

func TestContentionLogsNothing(t *testing.T) {
	onOneAndThree(t, func(t *testing.T, servers []*redistest.Server) {
		var processes sync.WaitGroup
		log := new(logBuffer)
		for range 3 {
			l := newLocker(t, log.config(), redistest.Clients(servers)...)
			processes.Go(func() { callFor(l, 15*time.Second, 2, 1) })
		}
		processes.Wait()
		require.Empty(t, log.String())
	})
}

func TestAFailingMinorityIsLoggedOnce(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T) {
		servers, log := redistest.StartN(t, 3), new(logBuffer)
		l := newLocker(t, log.config(), redistest.Clients(servers)...)
		servers[1].Freeze()
		callFor(l, time.Minute, 1, 1000)
		servers[1].Thaw()
		callFor(l, 10*time.Second, 1, 1000)
		require.Regexp(t, fmt.Sprintf(`^.*a node is failing" server=%s .*\n.*a node works again" server=%[1]s .*\n$`, servers[1].Addr()), log.String())
	})
}

func TestALeaderLogsAFailingNodeAfterOneRenewal(t *testing.T) {
	for name, fault := range map[string]struct{ begin, end func(*redistest.Server) }{
		"dead": {(*redistest.Server).Kill, (*redistest.Server).Restart},
		"hung": {(*redistest.Server).Freeze, (*redistest.Server).Thaw},
	} {
		redistest.RunVirtual(t, name, func(t *testing.T) {
			servers, log := redistest.StartN(t, 3), new(logBuffer)
			l := newLocker(t, log.config(), redistest.Clients(servers)...)
			require.NoError(t, l.Lead(background, "leader", func(context.Context) error {
				time.Sleep(5 * time.Second)
				fault.begin(servers[1])
				time.Sleep(10 * time.Second)
				require.Contains(t, log.String(), `a node is failing" server=`+servers[1].Addr())
				fault.end(servers[1])
				time.Sleep(20 * time.Second)
				return nil
			}))
			require.Regexp(t, `^.*a node is failing.*\n.*a node works again.*\n$`, log.String())
		})
	}
}
