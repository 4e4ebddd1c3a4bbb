package chaos_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/chaos"
	"github.com/lilith/distlock/chaos/history"
	"github.com/lilith/distlock/redlock"
)

func TestAFaultOfAClientCutsOffOneCallOfDial(t *testing.T) {
	t.Parallel()
	for _, fault := range []chaos.Fault{chaos.Pause{Client: 0}, chaos.Kill{Client: 0}} {
		for _, hasTLS := range []bool{false, true} {
			t.Run(fmt.Sprint(fault, " ", hasTLS), func(t *testing.T) {
				t.Parallel()
				cluster, err := chaos.StartEmbedded(3, chaos.ClusterOptions{TLS: hasTLS})
				require.NoError(t, err)
				defer cluster.Close()
				recorder := chaos.NewRecorder()
				locker := func(name string) *distlock.Locker {
					l, err := redlock.New(cluster.Dial(), distlock.Config{TTL: second, Trace: recorder.Trace(name)})
					require.NoError(t, err)
					t.Cleanup(func() { _ = l.Close() })
					return l
				}
				leader, standby := locker("leader"), locker("standby")
				first, err := leader.WaitForLock(t.Context(), "k", time.Minute, distlock.WithAutoExtend())
				require.NoError(t, err)

				_, err = chaos.Inject(t.Context(), fault, cluster, recorder)
				require.NoError(t, err)
				_, err = standby.WaitForLock(t.Context(), "k", time.Minute)
				require.NoError(t, err)
				require.ErrorIs(t, first.Err(), distlock.ErrLost)
				_, err = leader.TryAcquire(t.Context(), "free")
				require.ErrorIs(t, err, distlock.ErrUnavailable)

				require.NoError(t, cluster.Heal(t.Context()))
				_, err = leader.WaitForLock(t.Context(), "other", time.Minute)
				require.NoError(t, err)
				h := recorder.History()
				require.Equal(t, fault.String()+" (leader)", h.Injections[0].Fault)
				require.Less(t, h.Injections[0].End, h.Elapsed)
				require.Positive(t, chaos.Reached(h)[fault.Row()][history.AcquireColumn])
			})
		}
	}
}

// A fatalTest is a spyTest that also keeps the message of Fatal.
type fatalTest struct{ spyTest }

func (t *fatalTest) Fatal(args ...any) { t.text += fmt.Sprint(args...) }

func TestAKindThatCannotReachTheProgramIsRefusedWithTheReason(t *testing.T) {
	t.Parallel()
	start := func(names ...string) (*fatalTest, *chaos.Recorder, func()) {
		kinds, err := chaos.KindsOf(names...)
		require.NoError(t, err)
		spy, recorder := new(fatalTest), chaos.NewRecorder()
		spy.TB = t
		return spy, recorder, chaos.StartNemesis(spy, chaos.Embedded(t, 1), recorder, chaos.NemesisOptions{Kinds: kinds})
	}
	const noTLS = "chaos: the fault tls cannot reach this program: the nodes have no TLS"
	spy, _, _ := start("tls")
	require.Contains(t, spy.text, noTLS)

	spy, _, stop := start("tls", "slow")
	require.Contains(t, spy.log, noTLS)
	require.Empty(t, spy.text, "the other kind is left")
	stop()

	spy, recorder, stop := start("client-pause")
	recorder.Op(history.Op{Kind: history.OpAcquire, Outcome: history.Done, TTL: time.Hour})
	stop()
	require.Equal(t, "chaos: the fault client-pause cannot reach this program: it acts on the clients of Cluster.Dial, "+
		"and the program has none", spy.text)
}
