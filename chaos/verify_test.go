package chaos_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/assemble"
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/memory"
)

// A quietTest drops its log.
type quietTest struct{ testing.TB }

func (quietTest) Logf(string, ...any) {}

// A failingTest collects its errors instead of failing.
type failingTest struct {
	quietTest
	text string
}

func (t *failingTest) Errorf(format string, args ...any) { t.text += fmt.Sprintf(format, args...) }

// failureOf returns the text with which verify fails, or "".
func failureOf(t *testing.T, verify func(testing.TB, *chaos.Recorder), r *chaos.Recorder) string {
	failing := &failingTest{quietTest: quietTest{t}}
	verify(failing, r)
	return failing.text
}

// A stage has recorded Lockers with leases of 10 s, on virtual time.
type stage struct {
	*chaos.Recorder
	t      *testing.T
	server memory.Server
	cfg    distlock.Config
}

func onStage(t *testing.T, test func(t *testing.T, s *stage)) {
	synctest.Test(t, func(t *testing.T) {
		test(t, &stage{Recorder: chaos.NewRecorder(), t: t, cfg: distlock.Config{TTL: 10 * time.Second}})
	})
}

func (s *stage) locker(client string) *distlock.Locker {
	s.cfg.Trace = s.Trace(client)
	l, err := s.server.Locker(s.cfg)
	require.NoError(s.t, err)
	return l
}

// try returns nil if the attempt fails.
func (s *stage) try(client string) *distlock.Handle {
	h, _ := s.locker(client).TryAcquire(s.t.Context(), "k")
	return h
}

func (s *stage) work(client string, d time.Duration) {
	defer s.Section(client, "k")()
	time.Sleep(d)
}

func (s *stage) do(client string, d time.Duration) {
	_ = s.locker(client).Do(s.t.Context(), "k", func(context.Context) error { s.work(client, d); return nil })
}

func TestVerifyPassesCorrectPrograms(t *testing.T) {
	for name, program := range map[string]func(s *stage){
		"turns without time between them": func(s *stage) { s.do("a", 0); s.do("b", 0) },
		"renewals":                        func(s *stage) { s.do("a", time.Hour) },
		"no fencing":                      func(s *stage) { s.cfg.NoFencing = true; s.do("a", ms) },
		"a lease left to expire":          func(s *stage) { s.try("a"); s.work("a", ms); time.Sleep(time.Hour) },
		"sections of different keys":      func(s *stage) { s.Section("a", "other"); s.do("a", time.Hour) },
		"work that stops within a second": func(s *stage) { s.try("a"); s.work("a", 10800*ms) },
		"work that stops within its grace": func(s *stage) {
			_, _ = s.locker("a").TryAcquire(s.t.Context(), "k", distlock.WithGrace(5*time.Second))
			s.work("a", 9*time.Second)
		},
		"one lease after another": func(s *stage) {
			s.try("a")
			defer s.Section("a", "k")()
			time.Sleep(10100 * ms)
			s.try("a")
			time.Sleep(5 * time.Second)
		},
		"a section ended twice": func(s *stage) {
			s.try("a")
			end := s.Section("a", "k")
			end()
			time.Sleep(time.Hour)
			end()
		},
		"workers that share a Locker and have names of their own": func(s *stage) {
			chaos.StartNemesis(s.t, passiveWorld{}, s.Recorder, chaos.NemesisOptions{Seed: 1})
			s.try("process")
			s.work("a", ms)
			s.work("b", ms)
			time.Sleep(time.Minute)
		},
		"a failed attempt of another goroutine": func(s *stage) { s.try("a"); s.try("a"); s.work("a", ms) },
		"a success that keeps the key": func(s *stage) {
			require.NoError(s.t, s.try("a").Complete(s.t.Context(), 2*time.Hour))
			time.Sleep(time.Hour)
			require.Nil(s.t, s.try("b"))
		},
		"a release that has not returned": func(s *stage) {
			s.cfg.Trace = s.Trace("a")
			s.cfg.Trace.Released = nil
			l, err := s.server.Locker(s.cfg)
			require.NoError(s.t, err)
			require.NoError(s.t, l.Do(s.t.Context(), "k", func(context.Context) error { return nil }))
			s.do("b", ms)
		},
	} {
		t.Run(name, func(t *testing.T) {
			onStage(t, func(t *testing.T, s *stage) {
				program(s)
				chaos.Verify(t, s.Recorder)
			})
		})
	}
}

func TestVerifyNamesTheMistake(t *testing.T) {
	for want, program := range map[string]func(s *stage){
		"no lease was recorded, so nothing was tested: set Config.Trace": func(*stage) {},
		"nothing was tested: the last attempt failed with":               func(s *stage) { s.server.SetDown(true); s.try("a") },

		`sections of "k" overlap at 0s`:         func(s *stage) { s.try("a"); defer s.Section("a", "k")(); s.work("a", 0) },
		`"\x1b" has been working since 0s`:      func(s *stage) { s.Section("\x1b", "k"); s.do("b", ms) },
		"but its lease expired at 9.89":         func(s *stage) { s.try("a"); s.work("a", time.Minute) },
		`"a" worked from 0s to 11s`:             func(s *stage) { s.try("a"); s.work("a", 11*time.Second) },
		"but released its lease at 0s":          func(s *stage) { s.do("a", 0); s.work("a", time.Minute) },
		"although its attempt had failed at 0s": func(s *stage) { s.try("a"); s.try("b"); s.work("b", ms) },
		"although its attempt had failed at 1ms": func(s *stage) {
			s.do("b", 0)
			s.try("a")
			time.Sleep(ms)
			s.try("b")
			s.work("b", ms)
		},
		`"a" worked from 0s to 1m0s`: func(s *stage) {
			s.try("a")
			defer s.Section("a", "k")()
			time.Sleep(time.Minute)
			s.try("a")
		},
		`defer recorder.Section("b", "k")()`: func(s *stage) {
			chaos.StartNemesis(s.t, passiveWorld{}, s.Recorder, chaos.NemesisOptions{Seed: 1})
			s.try("b")
			s.work("another name", time.Minute)
		},
		`defer recorder.Section("a", "k")()`: func(s *stage) {
			chaos.StartNemesis(s.t, passiveWorld{}, s.Recorder, chaos.NemesisOptions{Seed: 1})
			s.try("a")
			defer s.Section("k", "a")()
			time.Sleep(time.Minute)
		},
		"no lease is recorded for this client and key at the start": func(s *stage) {
			defer s.Section("a", "k")()
			time.Sleep(ms)
			s.try("a")
			time.Sleep(time.Minute)
		},
		`broken its guarantee "no two holders at one time"`: func(s *stage) { s.try("a"); s.server.Delete("k"); s.try("b") },
		"without taking the lock: it had released its lease at 1m0s": func(s *stage) {
			h := s.try("a")
			time.Sleep(time.Minute)
			_ = h.Release(s.t.Context())
			time.Sleep(time.Minute)
			s.work("a", ms)
		},
		"and 97 more of this kind": func(s *stage) {
			for range 100 {
				s.Section("a", "k")
			}
		},
	} {
		t.Run(want, func(t *testing.T) {
			onStage(t, func(t *testing.T, s *stage) {
				program(s)
				require.Contains(t, failureOf(t, chaos.Verify, s.Recorder), want)
			})
		})
	}
}

func TestVerifyTellsTheStoryOfAnOverlapThatCheckExcuses(t *testing.T) {
	onStage(t, func(t *testing.T, s *stage) {
		s.Injection(history.Injection{Fault: "too early to matter"})()
		time.Sleep(time.Second)
		go s.do("a", 5*time.Second)
		time.Sleep(time.Second)
		s.server.Delete("k")
		s.Injection(history.Injection{Fault: "FLUSHALL on node 0", Start: s.Now(), Breaks: history.KeptMemory})()
		s.do("b", 8*time.Second)
		s.Injection(history.Injection{Fault: "too late to matter", Start: s.Now()})()
		require.Equal(t, `chaos: sections of "k" overlap at 2s:
  "a" worked from 1s to 6s, but lost its lease at 3.778s: stop when the context ends
  "b" worked from 2s to 10s, under a lease
  fault from 2s to 2s: FLUSHALL on node 0, which breaks an assumption of the lock (node lost data)
recorded 2 leases, 2 sections and 3 faults in 10s`, failureOf(t, chaos.Verify, s.Recorder))
	})
}

// A loggingTest collects its log.
type loggingTest struct {
	testing.TB
	text string
}

func (t *loggingTest) Logf(format string, args ...any) { t.text += fmt.Sprintf(format, args...) }

func TestWorkThatIgnoresItsContextFailsOrTheLogBeginsWithAWarning(t *testing.T) {
	const warning = "chaos: this run could not test whether the work stops when its lease is lost"
	for length := 100 * ms; length <= 2*second; length += 100 * ms {
		spy := runWorkers(t, chaos.NemesisOptions{}, func(w worker) error { return w.work(w.outer, length) })
		require.True(t, spy.text != "" || strings.HasPrefix(spy.log, warning), "%v: %s", length, spy.log)
	}
	spy := runWorkers(t, chaos.NemesisOptions{}, func(w worker) error { return w.work(w.held, 2*second) })
	require.Empty(t, spy.text)
	require.Regexp(t, "^chaos: (not )?verified", spy.log)
}

func TestVerifyWarnsOfSectionsWithOtherNamesThanTheLeases(t *testing.T) {
	onStage(t, func(t *testing.T, s *stage) {
		s.try("process")
		s.work("a", ms)
		log := &loggingTest{TB: t}
		chaos.Verify(log, s.Recorder)
		require.Contains(t, log.text, "only overlaps were checked")
	})
}

func TestVerifyReleasedFindsAKeyThatWasLeftBehind(t *testing.T) {
	onStage(t, func(t *testing.T, s *stage) {
		s.do("a", ms)
		chaos.VerifyReleased(t, s.Recorder)
		s.try("b")
		time.Sleep(time.Hour)
		require.Contains(t, failureOf(t, chaos.VerifyReleased, s.Recorder), `"b" acquired "k" at 1ms and never released it`)
	})
}

// A silentExtender never answers an extension.
type silentExtender struct{ permissiveStore }

func (silentExtender) Extend(ctx context.Context, _ backend.ExtendRequest) backend.ExtendResult {
	<-ctx.Done()
	return backend.ExtendResult{}
}

func TestARenewalThatAReleaseCancelsIsNoViolation(t *testing.T) {
	onStage(t, func(t *testing.T, s *stage) {
		trace := s.Trace("a")
		ended := trace.Ended
		trace.Ended = func(e distlock.Event) { time.Sleep(ms); ended(e) } // the renewal is recorded first
		l, err := assemble.Locker(silentExtender{newPermissiveStore(nil)}, distlock.Config{TTL: 3 * time.Second, NoFencing: true, Trace: trace})
		require.NoError(t, err)
		require.NoError(t, l.Do(t.Context(), "k", func(context.Context) error { s.work("a", 1100*ms); return nil }))
		require.Equal(t, history.OpExtend, s.History().Ops[1].Kind)
		chaos.Verify(t, s.Recorder)
	})
}
