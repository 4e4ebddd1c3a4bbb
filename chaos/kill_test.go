package chaos_test

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/redlock"
)

// Five miniredis nodes run on real sockets. Some are killed after they have run an operation's script,
// and before they reply. The timeouts are so long that only the results of calls matter.
func TestALockHasOneOwnerIfNodesAreKilledInMidOperation(t *testing.T) {
	t.Parallel()
	for _, script := range []*scripts.Script{scripts.Acquire, scripts.Extend, scripts.Release} {
		for victims, want := range map[int]error{2: nil, 3: distlock.ErrUnavailable} {
			t.Run(fmt.Sprintf("%d of 5 in %s", victims, script.Name), func(t *testing.T) {
				t.Parallel()
				testKill(t, script, victims, want)
			})
		}
	}
}

func testKill(t *testing.T, script *scripts.Script, victims int, want error) {
	ctx, cluster, recorder := t.Context(), chaos.Embedded(t, 5), chaos.NewRecorder()
	open := func(name string, clients []redis.UniversalClient) *distlock.Locker {
		l, err := redlock.New(clients, distlock.Config{TTL: time.Hour, NodeTimeout: time.Minute, Trace: recorder.Trace(name)})
		require.NoError(t, err)
		t.Cleanup(func() { _ = l.Close() })
		return l
	}
	clients, restart := killDuring(t, script, victims, cluster, recorder)
	owner, rival := open("owner", clients), open("rival", cluster.Dial())

	h, err := owner.TryAcquire(ctx, "k")
	if script != scripts.Acquire {
		require.NoError(t, err)
		for _, n := range cluster.Nodes() { // The call has returned at a majority, and the next one needs each survivor.
			require.Eventually(t, func() bool {
				value, _ := n.Do(ctx, "get", "k")
				return value == h.Token()
			}, time.Minute, ms)
		}
	}
	switch script {
	case scripts.Extend:
		err = h.Extend(ctx, 0)
	case scripts.Release:
		err = h.Release(ctx)
	}
	require.ErrorIs(t, err, want)
	restart()
	if h.IsHeld() {
		_, err = rival.TryAcquire(ctx, "k")
		require.ErrorIs(t, err, distlock.ErrHeld)
		require.NoError(t, h.Release(ctx))
	}

	next, err := rival.WaitForLock(ctx, "k", time.Minute)
	require.NoError(t, err, "the restarted nodes keep a lock that nobody owns")
	require.Greater(t, next.FencingToken(), h.FencingToken())
	require.NoError(t, next.Release(ctx))
	require.Empty(t, chaos.Check(recorder.History(), history.Limits{Slack: time.Minute}).Violations)
}

// killDuring returns clients whose first run of script kills the first nodes. No node answers that
// script before all victims are dead. restart brings them back with their data.
func killDuring(
	t *testing.T, script *scripts.Script, victims int, cluster *chaos.Cluster, recorder *chaos.Recorder,
) (clients []redis.UniversalClient, restart func()) {
	heals := make(chan func() error, victims)
	allDead, noteAllDead := context.WithCancel(t.Context())
	for i, url := range cluster.URLs() {
		o, err := redis.ParseURL(url)
		require.NoError(t, err)
		_, err = cluster.Nodes()[i].Do(t.Context(), "script", "load", script.Source())
		require.NoError(t, err)
		var isStruck atomic.Bool
		o.Addr = redistest.NewFilter(t, o.Addr, func(request []string, forward func([]string) string) string {
			reply := forward(request)
			if slices.Contains(request, script.SHA()) && !isStruck.Swap(true) {
				if i < victims {
					heal, err := chaos.Inject(t.Context(), chaos.Crash{Node: i}, cluster, recorder)
					if err != nil {
						heal = func() error { return err }
					}
					if heals <- heal; len(heals) == victims {
						noteAllDead()
					}
					reply = redistest.Break
				}
				<-allDead.Done()
			}
			return cmp.Or(reply, redistest.Break) // a dead node gives no reply
		})
		o.ReadTimeout = time.Minute
		clients = append(clients, redistest.Connect(t, o))
	}
	return clients, func() {
		defer noteAllDead()
		require.Len(t, heals, victims, "nodes that were killed")
		for range victims {
			require.NoError(t, (<-heals)())
		}
	}
}
