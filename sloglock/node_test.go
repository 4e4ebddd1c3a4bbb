package sloglock_test

import (
	"errors"
	"net"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/test/tier"
)

type errorReply struct{ error }

func (errorReply) RedisError() {}

var full = distlock.Vote{Node: "a", Err: errorReply{errors.New("OOM")}}

func (f *fixture) vote(t *testing.T, op, key string, v distlock.Vote) {
	f.hooks.Vote(distlock.Event{Context: t.Context(), Op: op, Key: key, Vote: v, Err: v.Err})
}

func TestAFullNodeIsFailingAlthoughItRenews(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		f := newFixture(t)
		f.hooks.Attempt(failure(full)) // No success ends this outage.
		for range 60 {
			f.vote(t, "acquire", "job", full)
			f.vote(t, "acquire", "job", distlock.Vote{Node: "b", Outcome: distlock.Granted})
			f.vote(t, "extend", "leader", distlock.Vote{Node: "a", Outcome: distlock.Granted})
			f.vote(t, "acquire", "standby", distlock.Vote{Node: "a", Outcome: distlock.Refused})
			time.Sleep(time.Second)
		}
		f.vote(t, "acquire", "other", distlock.Vote{Node: "a", Outcome: distlock.Granted})
		require.Equal(t, []string{"WARN locks are failing: error reply", "WARN a node is failing", "INFO a node works again"}, f.summary())
	})
}

func TestRareCallsToALoneNodeLogOnlyTheOutage(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		f := newFixture(t)
		for _, isDown := range []bool{true, true, false} {
			f.server.SetDown(isDown)
			h, _ := f.TryAcquire(t.Context(), "hourly")
			_ = h.Release(t.Context())
			time.Sleep(time.Hour)
		}
		require.Len(t, f.lines(), 3)
		require.Regexp(t, "^1h0m", f.lines()[2].Duration, "from the first failure to the last")
	})
}

func TestANodeThatGrantsNothingDoesNotWorkAgain(t *testing.T) {
	for name, c := range map[string]struct {
		failure distlock.Vote
		op      string
		outcome distlock.Outcome
	}{
		"it lacks the key that it could not store": {full, "extend", distlock.Refused},
		"it is within its restart guard":           {distlock.Vote{Node: "a", Err: errors.New("EOF")}, "acquire", distlock.Abstained},
	} {
		t.Run(name, func(t *testing.T) {
			tier.Seeded(t, func(t *testing.T) {
				f := newFixture(t)
				for range 20 {
					f.vote(t, "acquire", "job", distlock.Vote{Node: "b", Outcome: distlock.Granted})
					f.vote(t, "acquire", "job", c.failure)
					f.vote(t, c.op, "job", distlock.Vote{Node: "a", Outcome: c.outcome})
					time.Sleep(time.Second)
				}
				require.Equal(t, []string{"WARN a node is failing"}, f.summary())
				f.vote(t, "acquire", "job", distlock.Vote{Node: "a", Outcome: distlock.Granted})
				require.Equal(t, []string{"WARN a node is failing", "INFO a node works again"}, f.summary())
			})
		})
	}
}

func TestANodeThatHasLoadedOlderDataWorksAgain(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		f := newFixture(t)
		for range 3 {
			f.vote(t, "extend", "leader", distlock.Vote{Node: "b", Outcome: distlock.Granted})
			f.vote(t, "extend", "leader", distlock.Vote{Node: "a", Err: errorReply{errors.New("LOADING")}})
			time.Sleep(10 * time.Second)
		}
		f.vote(t, "extend", "leader", distlock.Vote{Node: "a", Outcome: distlock.Refused})
		require.Equal(t, []string{"WARN a node is failing", "INFO a node works again"}, f.summary())
	})
}

func TestAnOutageOfEarlyRenewalsIsNoFailingMinority(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		f := newFixture(t)
		renew := func(b distlock.Vote, err error) {
			for range 15 {
				f.vote(t, "extend", "leader", full)
				f.vote(t, "extend", "leader", b)
				f.hooks.Extended(distlock.Event{Key: "leader", Err: err, Early: true})
				time.Sleep(time.Second)
			}
		}
		renew(distlock.Vote{Node: "b", Err: full.Err}, distlock.ErrUnavailable)
		require.Empty(t, f.lines())
		renew(distlock.Vote{Node: "b", Outcome: distlock.Granted}, nil)
		require.Equal(t, []string{"WARN a node is failing"}, f.summary())
	})
}

var (
	refusesConnections = distlock.Vote{Node: "a", Err: &net.OpError{Op: "dial", Err: errors.New("connection refused")}}
	answers            = distlock.Vote{Node: "a", Outcome: distlock.Granted}
)

func timedOut(node string, after time.Duration) distlock.Vote {
	return distlock.Vote{Node: node, Err: os.ErrDeadlineExceeded, Latency: after}
}

// ask reports a request that the nodes b and c grant at once, and to which node a gives v after its latency.
func (f *fixture) ask(t *testing.T, op string, v distlock.Vote) {
	f.vote(t, op, "job", distlock.Vote{Node: "b", Outcome: distlock.Granted})
	f.vote(t, op, "job", distlock.Vote{Node: "c", Outcome: distlock.Granted})
	time.Sleep(max(v.Latency, time.Millisecond)) // Even a quick error may come after the other answers.
	f.vote(t, op, "job", v)
}

// askFor calls ask ten times a second.
func (f *fixture) askFor(t *testing.T, d time.Duration, v distlock.Vote) {
	for range d / (100 * time.Millisecond) {
		f.ask(t, "acquire", v)
		time.Sleep(100 * time.Millisecond)
	}
}

func TestAFailingNodeIsLoggedWithinSeconds(t *testing.T) {
	for name, fail := range map[string]func(*testing.T, *fixture){
		"ten calls a second":     func(t *testing.T, f *fixture) { f.askFor(t, 4*time.Second, refusesConnections) },
		"one renewal, dead node": func(t *testing.T, f *fixture) { f.ask(t, "extend", refusesConnections); time.Sleep(4 * time.Second) },
		"one renewal, full node": func(t *testing.T, f *fixture) { f.ask(t, "extend", full); time.Sleep(4 * time.Second) },
		"one renewal, hung node": func(t *testing.T, f *fixture) { f.ask(t, "extend", timedOut("a", 5*time.Second)) },
		"two rare calls": func(t *testing.T, f *fixture) {
			f.ask(t, "acquire", full)
			time.Sleep(4 * time.Second)
			f.ask(t, "acquire", full)
		},
	} {
		t.Run(name, func(t *testing.T) {
			tier.Seeded(t, func(t *testing.T) {
				f := newFixture(t)
				fail(t, f)
				require.Equal(t, []string{"WARN a node is failing"}, f.summary())
				f.ask(t, "acquire", answers)
				require.Equal(t, []string{"WARN a node is failing", "INFO a node works again"}, f.summary())
			})
		})
	}
}

func TestARecentOutageDoesNotHideAFailingNode(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		f := newFixture(t)
		f.hooks.Attempt(failure(full))
		f.askFor(t, 4*time.Second, refusesConnections)
		require.Contains(t, f.summary(), "WARN a node is failing")
	})
}

func TestAnInterruptionIsNoFailingNode(t *testing.T) {
	for name, interrupt := range map[string]func(*testing.T, *fixture){
		"one slow answer": func(t *testing.T, f *fixture) { f.ask(t, "extend", timedOut("a", time.Second)) },
		"one failed call": func(t *testing.T, f *fixture) { f.ask(t, "acquire", refusesConnections) },
		"a node that loads its data": func(t *testing.T, f *fixture) {
			f.ask(t, "extend", distlock.Vote{Node: "a", Err: errorReply{errors.New("LOADING")}})
		},
		"a restart and its pause": func(t *testing.T, f *fixture) {
			f.ask(t, "extend", refusesConnections)
			f.askFor(t, 2*time.Second, refusesConnections)
			f.askFor(t, time.Minute, distlock.Vote{Node: "a", Outcome: distlock.Abstained})
		},
		"one dead connection": func(t *testing.T, f *fixture) {
			f.askFor(t, 5*time.Second, answers)
			f.vote(t, "acquire", "job", timedOut("a", 5*time.Second))
		},
		"all nodes hang": func(t *testing.T, f *fixture) {
			f.askFor(t, time.Second, answers)
			time.Sleep(5 * time.Second)
			for _, node := range []string{"a", "b", "c"} {
				f.vote(t, "acquire", "job", timedOut(node, 5*time.Second))
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			tier.Seeded(t, func(t *testing.T) {
				f := newFixture(t)
				interrupt(t, f)
				time.Sleep(time.Minute)
				require.Empty(t, f.lines())
			})
		})
	}
}

func TestANodeThatFlapsDoesNotFloodTheLog(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		f := newFixture(t)
		for range 300 { // an hour
			f.askFor(t, 11*time.Second, refusesConnections)
			f.askFor(t, time.Second, answers)
		}
		count := len(f.lines())
		require.LessOrEqual(t, count, 40)
		time.Sleep(time.Hour)
		for range 2 {
			f.askFor(t, 4*time.Second, refusesConnections)
			f.askFor(t, 10*time.Second, answers)
		}
		require.Len(t, f.lines(), count+4, "after a calm time, each failure is logged again")
	})
}

func TestANodeThatTakesNoWritesDoesNotWorkOnceItsKeyHasExpired(t *testing.T) {
	tier.Seeded(t, func(t *testing.T) {
		f := newFixture(t)
		for range 3 {
			f.ask(t, "extend", distlock.Vote{Node: "a", Err: errorReply{errors.New("MISCONF")}})
			time.Sleep(10 * time.Second)
		}
		f.ask(t, "extend", distlock.Vote{Node: "a", Outcome: distlock.Refused})
		require.Equal(t, []string{"WARN a node is failing"}, f.summary())
		f.ask(t, "extend", answers)
		require.Equal(t, []string{"WARN a node is failing", "INFO a node works again"}, f.summary())
	})
}
