package chaos_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/chaos/history"
)

const (
	blamesWork  = "stop when the context ends"
	blamesFault = `a fault took the key of "a", so its work is not to blame`
)

// loseKey deletes the key "k", and records that as a fault.
func (s *stage) loseKey() {
	s.server.Delete("k")
	s.Injection(history.Injection{Row: history.KeysLost, Fault: "FLUSHALL on node 0", Start: s.Now(), Breaks: history.KeptMemory})()
}

// lead works until the given time after the end of its context.
func (s *stage) lead(l *distlock.Locker, client string, timeToStop, grace time.Duration) {
	_ = l.Do(s.t.Context(), "k", func(held context.Context) error {
		defer s.Section(client, "k")()
		<-held.Done()
		time.Sleep(timeToStop)
		return nil
	}, distlock.WithGrace(grace))
}

func TestVerifyBlamesAFaultThatTookTheKeyUnlessTheWorkIgnoredItsContext(t *testing.T) {
	for name, c := range map[string]struct {
		timeToStop, grace time.Duration
		rivalAfter        time.Duration // since the fault; the holder learns of its loss 2.3 s after that
		want, unwanted    string
	}{
		"work that stops at once":          {time.Microsecond, 0, 0, blamesFault, blamesWork},
		"work whose goroutine runs late":   {100 * ms, 0, 0, blamesFault, blamesWork},
		"work that stops within its grace": {2 * second, 3 * second, 0, blamesFault, blamesWork},
		"a rival that comes in the grace":  {2 * second, 3 * second, 3 * second, blamesFault, blamesWork},
		"work that ignores its context":    {800 * ms, 0, 0, blamesWork, blamesFault},
	} {
		t.Run(name, func(t *testing.T) {
			onStage(t, func(t *testing.T, s *stage) {
				var leading sync.WaitGroup
				a := s.locker("a")
				leading.Go(func() { s.lead(a, "a", c.timeToStop, c.grace) })
				time.Sleep(second)
				s.loseKey()
				time.Sleep(c.rivalAfter)
				s.do("b", time.Minute)
				leading.Wait()
				failure := failureOf(t, chaos.Verify, s.Recorder)
				require.Contains(t, failure, c.want)
				require.NotContains(t, failure, c.unwanted)
			})
		})
	}
}

func TestVerifyDoesNotBlameARivalThatLaterStopsInTime(t *testing.T) {
	onStage(t, func(t *testing.T, s *stage) {
		var leading sync.WaitGroup
		for _, client := range []string{"a", "b"} {
			l := s.locker(client)
			leading.Go(func() { s.lead(l, client, ms, 0) })
			time.Sleep(second)
			s.loseKey()
		}
		leading.Wait()
		failure := failureOf(t, chaos.Verify, s.Recorder)
		require.Contains(t, failure, blamesFault)
		require.NotContains(t, failure, blamesWork)
	})
}

func TestVerifyBlamesWorkThatOutlastsTheExpiryOfItsKeyByAMoment(t *testing.T) {
	onStage(t, func(t *testing.T, s *stage) {
		var leading sync.WaitGroup
		a := s.locker("a")
		leading.Go(func() { s.lead(a, "a", 200*ms, 0) })
		time.Sleep(second)
		s.server.SetDown(true)
		time.Sleep(9*second + ms)
		s.server.SetDown(false)
		s.do("b", second)
		leading.Wait()
		failure := failureOf(t, chaos.Verify, s.Recorder)
		require.Contains(t, failure, blamesWork)
		require.NotContains(t, failure, blamesFault)
	})
}

// After a restart or a failover, the watch can end a lease before its first renewal.
func TestVerifyDoesNotAdviseDoForALeaseThatWasLostBeforeItsFirstRenewal(t *testing.T) {
	onStage(t, func(t *testing.T, s *stage) {
		trace, e := s.Trace("a"), distlock.Event{Key: "k", Token: "a", TTL: time.Minute, ValidUntil: time.Now().Add(time.Minute)}
		trace.Acquired(e)
		time.AfterFunc(second, func() { trace.Lost(e) })
		s.work("a", 5*second)
		require.Contains(t, failureOf(t, chaos.Verify, s.Recorder), "but lost its lease at 1s: "+blamesWork)
	})
}
