//go:build integration

package scenario

import (
	"context"
	"errors"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/chaos/proxy"
	"github.com/lilith/distlock/internal/chaos/server"
)

// A plainNode executes commands, and supports no faults.
type plainNode struct {
	Node
	client *redis.Client
}

func (n plainNode) Do(ctx context.Context, args ...any) (any, error) {
	reply, err := n.client.Do(ctx, args...).Result()
	if errors.Is(err, redis.Nil) {
		err = nil
	}
	return reply, err
}

// playSteps plays a trial on one node, in which a client holds "a", and returns the ended stage.
func playSteps(t *testing.T, steps func(*trial, *holding)) *stage {
	t.Helper()
	addr := miniredis.RunT(t).Addr()
	admin := redis.NewClient(&redis.Options{Addr: addr})
	cluster := &Cluster{Nodes: []Node{plainNode{client: admin}}, Logins: []server.Login{{Addr: addr}}, Close: admin.Close}
	cfg, err := distlock.Config{TTL: 20 * time.Second, NodeTimeout: time.Second, NoRecovery: true}.Validate()
	require.NoError(t, err)
	s := newStage(t.Context(), &Setup{
		Nodes: 1, Config: cfg, Start: func(string) (*Cluster, error) { return cluster, nil },
		Dial: server.NewDialer(server.NewLocker),
	}, "trial", 0)
	s.perform(func(s *stage) {
		a := s.actor("first")
		l := &holding{Handle: a.take("a"), by: a}
		steps(&trial{stage: s, rand: rand.New(rand.NewPCG(1, 1)), clients: [2]*actor{a, a}, subject: []*holding{l}}, l)
		s.pass("passed")
	})
	return s
}

func TestOnlyAFaultThatHitARequestExcusesAResult(t *testing.T) {
	t.Parallel()
	judges := map[string]func(*trial, *holding, *fault){
		"Extend failed without a fault": func(tr *trial, l *holding, f *fault) {
			tr.judgeExtension("Extend", l, 1, f, distlock.ErrUnavailable)
		},
		"Extend did not return ErrLost": func(tr *trial, l *holding, f *fault) {
			tr.judgeExtension("Extend", l, 0, f, distlock.ErrUnavailable)
		},
		"did not return ErrLost": func(tr *trial, l *holding, f *fault) { tr.judgeEnd(l, 0, f, nil, nil, nil) },
	}
	for finding, judge := range judges {
		for spared, want := range map[int]string{0: "passed", 100: finding} {
			s := playSteps(t, func(tr *trial, l *holding) {
				f := tr.impose(&fault{actor: l.by, effect: refuse, nodes: 1, once: true, spared: spared, lasts: forever})
				_ = l.Release(tr.ctx) // The judge gets a made-up result.
				f.lift()
				tr.delete("a", tr.everyNode())
				judge(tr, l, f)
			})
			require.Contains(t, s.result.Result, want)
		}
	}
}

func TestACallThatNeverAnswersDoesNotPassATrial(t *testing.T) {
	t.Parallel()
	refuseAll := func(request) proxy.Fate { return proxy.Busy }
	for want, steps := range map[string]func(*trial, *holding){
		"Inspect went on failing": func(tr *trial, l *holding) {
			tr.willRob = true // The trial then draws no fault of its own.
			l.by.setFate(refuseAll)
			tr.inspect()
		},
		"Once neither ran the job nor found it done": func(tr *trial, l *holding) {
			tr.call.period = time.Minute
			l.by.setFate(refuseAll)
			tr.callOnceAgain()
		},
		"was not told of the success": func(tr *trial, l *holding) {
			tr.call.period = time.Millisecond
			l.by.release(l.Handle)
			fails := func(context.Context, *distlock.Locker, string, work, ...distlock.Option) error {
				return distlock.ErrHeld
			}
			tr.judgeEnd(l, 1, nil, nil, nil, l.by.begin(fails, "a"))
		},
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			require.Contains(t, playSteps(t, steps).result.Result, want)
		})
	}
}
