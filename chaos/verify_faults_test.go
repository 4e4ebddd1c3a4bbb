package chaos_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/single"
)

// A spyTest keeps its log and its errors.
type spyTest struct {
	failingTest
	log string
}

func (t *spyTest) Logf(format string, args ...any) { t.log += fmt.Sprintf(format+"\n", args...) }

// verifyUnderSlowNode runs a correct program on client, while node 0 of the cluster is slow. Its nemesis
// injects nothing.
func verifyUnderSlowNode(t *testing.T, cluster *chaos.Cluster, client redis.UniversalClient) *spyTest {
	kinds := []chaos.Kind{{Row: history.NodeCrash, New: func(*rand.Rand, int, int, time.Duration) chaos.Fault { return nil }}}
	spy, recorder := &spyTest{failingTest: failingTest{quietTest: quietTest{t}}}, chaos.NewRecorder()
	locker, err := single.New(client, distlock.Config{NodeTimeout: 10 * second, Trace: recorder.Trace("web-1")})
	require.NoError(t, err)
	defer locker.Close()
	stop := chaos.StartNemesis(spy, cluster, recorder, chaos.NemesisOptions{Seed: 1, TTL: 100 * ms, Kinds: kinds})
	_, err = chaos.Inject(t.Context(), chaos.Slow{By: ms}, cluster, recorder)
	require.NoError(t, err)
	require.NoError(t, locker.Do(t.Context(), "k", func(context.Context) error { recorder.Section("web-1", "k")(); return nil }))
	stop()
	require.Contains(t, spy.log, "never injected: crash")
	spy.text, spy.log = "", ""
	chaos.Verify(spy, recorder)
	return spy
}

func TestVerifyFailsAProgramThatUsesOtherNodes(t *testing.T) {
	t.Parallel()
	cluster, usual := chaos.Embedded(t, 2), chaos.Embedded(t, 1)
	require.Contains(t, verifyUnderSlowNode(t, cluster, usual.Dial()[0]).text, `met no fault: "web-1" asked `+usual.Nodes()[0].Name())
}

func TestAProgramThatUsesTheNodesAndMissesTheFaultsPassesButIsNotVerified(t *testing.T) {
	t.Parallel()
	cluster := chaos.Embedded(t, 2)
	spy := verifyUnderSlowNode(t, cluster, cluster.Dial()[1])
	require.Empty(t, spy.text)
	require.Contains(t, spy.log, "not verified, because the program met no fault")
}

func TestVerifyPassesAProgramThatReachesItsFaultsByAnyAddress(t *testing.T) {
	t.Parallel()
	cluster := chaos.Embedded(t, 1)
	sidecar, err := chaos.Connect(cluster.URLs(), chaos.ClusterOptions{})
	require.NoError(t, err)
	defer sidecar.Close()
	for _, client := range append(cluster.Dial(), sidecar.Dial()...) {
		spy := verifyUnderSlowNode(t, cluster, client)
		require.Empty(t, spy.text)
		require.Regexp(t, `chaos: verified 1 lease, 1 section and 1 fault in \S+ \(never injected: crash\)`, spy.log)
	}
}

func TestVerifyFindsTheReleaseOfAnExpiredLeaseThatReportsNoLoss(t *testing.T) {
	onStage(t, func(t *testing.T, s *stage) {
		trace, e := s.Trace("a"), distlock.Event{Key: "k", Token: "a", FencingToken: 1, TTL: second, ValidUntil: time.Now().Add(second)}
		trace.Acquired(e)
		time.Sleep(time.Minute)
		trace.Released(e)
		require.Contains(t, failureOf(t, chaos.Verify, s.Recorder), "the release of a lost lease returns an error")
	})
}

func TestAProgramWithoutFaultsPassesButIsNotVerified(t *testing.T) {
	onStage(t, func(t *testing.T, s *stage) {
		s.do("a", second)
		spy := &spyTest{failingTest: failingTest{quietTest: quietTest{t}}}
		chaos.Verify(spy, s.Recorder)
		require.Empty(t, spy.text)
		require.Contains(t, spy.log, "not verified, because no fault was injected")
	})
}
