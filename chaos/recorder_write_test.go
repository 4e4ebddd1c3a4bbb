package chaos_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/internal/chaos/wait"
	"github.com/lilith/distlock/memory"
)

// A memoryWorld has one node, whose partitions are outages of a memory.Server.
type memoryWorld struct {
	passiveNode
	server *memory.Server
}

func (memoryWorld) Clients() []chaos.Client { return nil }
func (w memoryWorld) Nodes() []chaos.Node   { return []chaos.Node{w} }

func (w memoryWorld) Trouble(_ context.Context, t chaos.Trouble) error {
	w.server.SetDown(t.Refuse)
	return nil
}

// A worker is one turn under the lock "k".
type worker struct {
	*chaos.Recorder
	name        string
	outer, held context.Context
}

func (w worker) work(ctx context.Context, d time.Duration) error {
	wait.For(ctx, d)
	return ctx.Err()
}

func (w worker) token() int64 { return distlock.FromContext(w.held).FencingToken() }

func (w worker) write(f func(context.Context) error) error { return w.Write(w.held, w.name, "k", f) }

// runWorkers runs three workers with leases of a second for twenty seconds of virtual time, and returns what Verify says.
func runWorkers(t *testing.T, o chaos.NemesisOptions, turn func(worker) error, opts ...distlock.Option) *spyTest {
	return runNamedWorkers(t, []string{"a", "b", "c"}, o, turn, opts...)
}

func runNamedWorkers(t *testing.T, names []string, o chaos.NemesisOptions, turn func(worker) error, opts ...distlock.Option) *spyTest {
	spy := &spyTest{failingTest: failingTest{quietTest: quietTest{t}}}
	onStage(t, func(t *testing.T, s *stage) {
		s.cfg.TTL, o.Seed = second, 1
		stop := chaos.StartNemesis(quietTest{t}, memoryWorld{passiveNode{name: "memory"}, &s.server}, s.Recorder, o)
		outer, cancel := context.WithTimeout(t.Context(), 20*second)
		defer cancel()
		var workers sync.WaitGroup
		for _, name := range names {
			locker := s.locker(name)
			workers.Go(func() {
				for wait.For(outer, 10*ms) {
					_ = locker.Do(outer, "k", func(held context.Context) error {
						defer s.Section(name, "k")()
						return turn(worker{s.Recorder, name, outer, held})
					}, opts...)
				}
			})
		}
		workers.Wait()
		stop()
		chaos.Verify(spy, s.Recorder)
	})
	return spy
}

// A row is data with a fence, as in the manual.
type row struct {
	mu    sync.Mutex
	fence int64
}

func (r *row) claim(token int64) func(context.Context) error {
	return func(ctx context.Context) error {
		r.mu.Lock()
		defer r.mu.Unlock()
		if token < r.fence || token == 0 {
			return errors.New("no row \x1bmatches")
		}
		r.fence = token
		return ctx.Err()
	}
}

func acceptAll(ctx context.Context) error { return ctx.Err() }

func TestAFenceRefusesTheWritesThatAreHeldBack(t *testing.T) {
	for _, length := range []time.Duration{0, 100 * ms, 2 * second} {
		var data row
		spy := runWorkers(t, chaos.NemesisOptions{}, func(w worker) error {
			return errors.Join(w.work(w.held, length), w.write(data.claim(w.token())))
		})
		require.Empty(t, spy.text, length)
		require.Regexp(t, `chaos: fencing works: the data refused \d stale writes?, the last with: no row .matches\n$`, spy.log)
		require.NotContains(t, spy.log, "\x1b")
	}
}

func TestAWriteThatIsHeldBackKeepsTheValuesOfItsContextButNotItsDeadline(t *testing.T) {
	var data row
	spy := runWorkers(t, chaos.NemesisOptions{}, func(w worker) error {
		ctx, cancel := context.WithTimeout(w.held, 50*ms)
		defer cancel()
		return w.Write(ctx, w.name, "k", func(ctx context.Context) error {
			if ctx.Err() != nil {
				t.Error("the write was cancelled")
			}
			return data.claim(distlock.FromContext(ctx).FencingToken())(ctx)
		})
	})
	require.Empty(t, spy.text)
	require.Contains(t, spy.log, "fencing works")
}

func TestVerifyNamesWhatIsWrongWithAFence(t *testing.T) {
	const unfenced = `^chaos: the data of "k" has no working fence: it accepted \d stale writes?
  "." wrote at \S+, under a lease with the fencing token \d+
  "." wrote at \S+, under an earlier lease with the token \d+
  that was write \d under its lease, and the test had held it back since \S+, as a pause would
  fix: make that write check the fencing token.*
.*the token 0 for the outer context`
	for name, c := range map[string]struct {
		turn func(w worker, data *row) error
		want string
	}{
		"no fence": {func(w worker, _ *row) error { return w.write(acceptAll) }, unfenced + "\nrecorded"},
		"the outer context": {
			func(w worker, _ *row) error { return w.Write(w.outer, w.name, "k", acceptAll) }, unfenced + ", and Write has got such a context",
		},
		"only the first write has a fence": {
			func(w worker, data *row) error {
				return errors.Join(w.write(data.claim(w.token())), w.write(acceptAll))
			}, unfenced,
		},
		"only the second write has a fence": {
			func(w worker, data *row) error {
				return errors.Join(w.write(acceptAll), w.write(data.claim(w.token())))
			}, unfenced,
		},
		"the token of the outer context": {
			func(w worker, data *row) error {
				return w.write(data.claim(distlock.FromContext(w.outer).FencingToken()))
			},
			`^chaos: no write succeeded.*no row .matches\n.*the token 0 for the outer context\nrecorded`,
		},
	} {
		var data row
		require.Regexp(t, c.want, runWorkers(t, chaos.NemesisOptions{}, func(w worker) error { return c.turn(w, &data) }).text, name)
	}
}

func TestADelayExcusesNoOtherOverlap(t *testing.T) {
	var data row
	spy := runWorkers(t, chaos.NemesisOptions{}, func(w worker) error {
		return errors.Join(w.write(data.claim(w.token())), w.work(w.outer, 2*second))
	})
	require.Contains(t, spy.text, "stop when the context ends")
}

func TestTheLogSaysWhyFencingWasNotTested(t *testing.T) {
	slow, err := chaos.KindsOf("slow")
	require.NoError(t, err)
	write := func(w worker) error { return w.write(acceptAll) }
	for why, spy := range map[string]*spyTest{
		"the program never called Recorder.Write": runWorkers(t, chaos.NemesisOptions{}, func(worker) error { return nil }),
		"no write was held back":                  runWorkers(t, chaos.NemesisOptions{Kinds: slow}, write),
		"no later holder wrote":                   runNamedWorkers(t, []string{"a"}, chaos.NemesisOptions{}, write),
		"no call of Recorder.Write had the key":   runWorkers(t, chaos.NemesisOptions{}, write, distlock.WithShared()),
	} {
		require.Empty(t, spy.text, why)
		require.Contains(t, spy.log, "chaos: fencing was not tested, because "+why)
	}
}

func TestHoldersOfDifferentPermitsDoNotFollowEachOther(t *testing.T) {
	var data [2]row
	spy := runWorkers(t, chaos.NemesisOptions{}, func(w worker) error {
		time.Sleep(time.Duration(w.name[0]-'a'+1) * 15 * ms)
		return w.write(data[distlock.FromContext(w.held).Permit()].claim(w.token()))
	}, distlock.WithPermits(2))
	require.Empty(t, spy.text)
	require.Contains(t, spy.log, "fencing works")
}

func TestWithoutANemesisWriteOnlyCallsItsFunction(t *testing.T) {
	onStage(t, func(t *testing.T, s *stage) {
		s.try("a")
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		require.ErrorIs(t, s.Write(ended, "a", "k", acceptAll), context.Canceled)
		require.Zero(t, s.Now())
		chaos.Verify(t, s.Recorder)
	})
}

func TestAWriteThatStallsIsLeftToTheFenceButLongWorkInsideAWriteIsNot(t *testing.T) {
	var data row
	var writes atomic.Int64
	spy := runWorkers(t, chaos.NemesisOptions{}, func(w worker) error {
		return w.write(func(ctx context.Context) error {
			if writes.Add(1) == 1 { // The first outage follows its grant.
				time.Sleep(3 * second)
			}
			return data.claim(w.token())(ctx)
		})
	})
	require.Empty(t, spy.text)

	data = row{}
	spy = runWorkers(t, chaos.NemesisOptions{}, func(w worker) error {
		return w.write(func(ctx context.Context) error {
			return errors.Join(w.work(w.outer, 2*second), data.claim(w.token())(ctx))
		})
	})
	require.Contains(t, spy.text, "stop when the context ends")
}

func TestEachRowOfATransferMayHaveItsOwnFence(t *testing.T) {
	var from, to row
	spy := runWorkers(t, chaos.NemesisOptions{}, func(w worker) error {
		return errors.Join(w.write(from.claim(w.token())), w.work(w.held, 50*ms), w.write(to.claim(w.token())))
	})
	require.Empty(t, spy.text)
	require.Contains(t, spy.log, "fencing works")
}

func TestACheckOfTheContextOrOfTheLeaseIsNoFence(t *testing.T) {
	flattened := func(ctx context.Context) error {
		if ctx.Err() != nil {
			return errors.New("update: " + ctx.Err().Error())
		}
		return nil
	}
	for _, check := range []func(context.Context) error{context.Cause, acceptAll, flattened} {
		spy := runWorkers(t, chaos.NemesisOptions{}, func(w worker) error {
			return w.write(func(context.Context) error { return check(w.held) })
		})
		require.Contains(t, spy.log, "fencing was not tested, because a stale write failed before it reached the data")
	}
}

func TestTheLastOfManyWritesIsTriedFirstAndTheLogNamesThoseThatWere(t *testing.T) {
	turn := func(last func(worker) func(context.Context) error) func(worker) error {
		var data row
		return func(w worker) (err error) {
			for range 9 {
				err = errors.Join(err, w.write(data.claim(w.token())))
			}
			return errors.Join(err, w.write(last(w)))
		}
	}
	spy := runWorkers(t, chaos.NemesisOptions{}, turn(func(worker) func(context.Context) error { return acceptAll }))
	require.Contains(t, spy.text, "has no working fence")

	var data row
	spy = runWorkers(t, chaos.NemesisOptions{}, turn(func(w worker) func(context.Context) error { return data.claim(w.token()) }))
	require.Empty(t, spy.text)
	require.Regexp(t, `fencing was tested only in part: the work makes up to 10 writes under a lease, and only these were tried: (\d+, )*10\.`, spy.log)
}

func TestEachWriteInTheLoopOfALeaderIsHeldBack(t *testing.T) {
	for _, every := range []time.Duration{10 * ms, 300 * ms, second} {
		var fenced row
		spy := runWorkers(t, chaos.NemesisOptions{}, func(w worker) (err error) {
			for err == nil {
				err = errors.Join(w.work(w.held, every), w.write(fenced.claim(w.token())), w.write(acceptAll))
			}
			return err
		})
		require.Contains(t, spy.text, "has no working fence", every)
	}
}

func TestEachOfManyRowsMayHaveItsOwnFence(t *testing.T) {
	var rows [12]row
	spy := runWorkers(t, chaos.NemesisOptions{}, func(w worker) (err error) {
		for i := 0; i < len(rows) && err == nil; i++ {
			err = errors.Join(w.work(w.held, 20*ms), w.write(rows[i].claim(w.token())))
		}
		return err
	})
	require.Empty(t, spy.text)
	require.Contains(t, spy.log, "fencing was tested only in part")
}

func TestTheWriteToTheSecondKeyOfAGroupIsTriedToo(t *testing.T) {
	onStage(t, func(t *testing.T, s *stage) {
		s.cfg.TTL = second
		stop := chaos.StartNemesis(quietTest{t}, memoryWorld{passiveNode{name: "memory"}, &s.server}, s.Recorder, chaos.NemesisOptions{Seed: 1})
		outer, cancel := context.WithTimeout(t.Context(), 20*second)
		defer cancel()
		var fenced row
		var workers sync.WaitGroup
		for _, name := range []string{"a", "b"} {
			locker := s.locker(name)
			workers.Go(func() {
				for wait.For(outer, 10*ms) {
					_ = locker.DoAll(outer, []string{"j", "k"}, func(held context.Context, g *distlock.Group) error {
						defer s.Section(name, "j")()
						token := g.Handle("j").FencingToken()
						return errors.Join(s.Write(held, name, "j", fenced.claim(token)), s.Write(held, name, "k", acceptAll))
					})
				}
			})
		}
		workers.Wait()
		stop()
		require.Contains(t, failureOf(t, chaos.Verify, s.Recorder), `the data of "k" has no working fence`)
	})
}
