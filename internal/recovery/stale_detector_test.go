package recovery_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/recovery"
)

// A site is a master with one replica and three Sentinels, as a Locker sees it that polls and pings twice a second.
type site struct {
	recovery.StaleDetector
	now    clock.Instant
	ticks  int
	master recovery.Replication
	speak  int    // how many Sentinels publish a hello every two seconds
	named  string // by the first of those
	isDeaf bool   // the subscription gets nothing
}

func newSite() *site {
	return &site{now: at(0), speak: 3, master: recovery.Replication{
		ID: "id", IsActive: true, Sentinels: 3, Replicas: []recovery.Replica{{Addr: "replica"}},
	}}
}

// run lets seconds pass, and returns the worst verdict in that time.
func (s *site) run(seconds float64) (worst recovery.Trust) {
	for end := s.now.Add(time.Duration(seconds * float64(time.Second))); s.now.Before(end); s.ticks++ {
		s.now = s.now.Add(recovery.WatchInterval)
		s.StaleDetector = s.WithObservation(s.master, s.now, s.now)
		for i := 0; i < s.speak && s.ticks%4 == 0 && !s.isDeaf; i++ {
			hello := recovery.Hello{Sentinel: fmt.Sprint(i), Master: "master"}
			if i == 0 && s.named != "" {
				hello.Master, hello.ConfigEpoch = s.named, 1
			}
			s.StaleDetector = s.WithHello(hello)
		}
		if !s.isDeaf {
			s.StaleDetector = s.WithPong(s.now)
		}
		worst = max(worst, s.Trust(s.now))
	}
	return worst
}

func (s *site) loseReplica()  { s.master.Replicas = nil }
func (s *site) delayReplica() { s.master.Replicas[0].IsLate = true }
func (s *site) addReplica() {
	s.master.Replicas = append(s.master.Replicas, recovery.Replica{Addr: "new"})
}
func (s *site) killSentinels() { s.speak, s.master.Sentinels = 0, 0 }

func TestWhenAMasterIsPresumedReplaced(t *testing.T) {
	for name, c := range map[string]struct {
		event func(*site)
		want  recovery.Trust
	}{
		"the replica dies":                    {(*site).loseReplica, recovery.Trusted},
		"it hangs":                            {(*site).delayReplica, recovery.Trusted},
		"all Sentinels are silent":            {func(s *site) { s.speak = 0 }, recovery.Trusted},
		"the replica dies with one Sentinel":  {func(s *site) { s.loseReplica(); s.speak = 2 }, recovery.Trusted},
		"our own subscription hangs":          {func(s *site) { s.loseReplica(); s.isDeaf = true }, recovery.Trusted},
		"the Sentinels have been gone a time": {func(s *site) { s.speak = 0; s.run(70); s.loseReplica() }, recovery.Trusted},
		"so has the replica":                  {func(s *site) { s.loseReplica(); s.run(70); s.speak = 0 }, recovery.Trusted},
		"a failover has made it the master":   {func(s *site) { s.named = "other"; s.run(5); s.loseReplica() }, recovery.Trusted},
		"it names a replica that is there":    {func(s *site) { s.named = "replica" }, recovery.Trusted},
		"a Cluster is silent":                 {func(s *site) { s.master.IsPartitioned = true }, recovery.Trusted},
		"others subscribe to the hellos":      {func(s *site) { s.master.Sentinels = 9; s.run(5); s.loseReplica() }, recovery.Trusted},

		"the replica ends, and the Sentinels stall": {func(s *site) { s.loseReplica(); s.speak, s.master.Sentinels = 0, 2 }, recovery.Trusted},
		"it ends, and later they restart":           {func(s *site) { s.loseReplica(); s.run(1); s.killSentinels() }, recovery.Trusted},
		"it vanishes, and has moved by then": {
			func(s *site) { s.delayReplica(); s.run(5); s.addReplica(); s.run(1); s.killSentinels() }, recovery.Trusted,
		},
		"it has moved in a Cluster": {func(s *site) {
			*s = *newSite()
			s.killSentinels()
			s.run(5)
			s.loseReplica()
			s.addReplica()
			s.run(1)
			s.master.IsPartitioned = true
		}, recovery.Trusted},

		"the Sentinels are cut off, and promote the replica": {func(s *site) { s.speak = 0; s.run(3); s.loseReplica() }, recovery.Replaced},
		"a partition takes the substitute": {func(s *site) {
			s.loseReplica()
			s.addReplica()
			s.run(5)
			s.delayReplica()
			s.speak = 0
		}, recovery.Replaced},
		"a substitute comes during a partition": {func(s *site) { s.delayReplica(); s.speak = 0; s.run(5); s.addReplica() }, recovery.Replaced},
		"one of two replicas is cut off":        {func(s *site) { s.addReplica(); s.run(1); s.delayReplica(); s.speak = 0 }, recovery.Replaced},

		"a partition":                      {func(s *site) { s.delayReplica(); s.speak = 0 }, recovery.Replaced},
		"one with a Sentinel on this side": {func(s *site) { s.delayReplica(); s.speak = 1 }, recovery.Replaced},
		"one that closes the connections":  {func(s *site) { s.loseReplica(); s.speak, s.master.Sentinels = 0, 0 }, recovery.Replaced},
		"one in a Cluster":                 {func(s *site) { s.delayReplica(); s.master.IsPartitioned = true }, recovery.Replaced},
		"a Sentinel names the replica":     {func(s *site) { s.loseReplica(); s.named = "replica" }, recovery.Replaced},
		"it has another name for it":       {func(s *site) { s.loseReplica(); s.named = "other" }, recovery.Replaced},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite()
			require.Equal(t, recovery.Trusted, s.run(5))
			c.event(s)
			require.Equal(t, c.want, s.run(3.5), "within the pause of a successor")
			require.Equal(t, c.want, s.run(600))
			require.Equal(t, c.want, s.Trust(s.now), "for as long as it lasts")
		})
	}
}

func TestAVerdictEndsWithTheReplicaTheSentinelsOrAnotherMaster(t *testing.T) {
	for name, heal := range map[string]func(*site){
		"the replica":    func(s *site) { s.master.Replicas = []recovery.Replica{{Addr: "replica"}} },
		"the Sentinels":  func(s *site) { s.speak = 2 },
		"another master": func(s *site) { s.master.ID, s.master.Replicas, s.isDeaf = "next", nil, true },
	} {
		s := newSite()
		s.run(5)
		s.delayReplica()
		s.speak = 0
		s.run(5)
		s.StaleDetector = s.WithoutHellos(s.now)
		require.Equal(t, recovery.Replaced, s.Trust(s.now), "not with the subscription")
		heal(s)
		s.run(2)
		require.Equal(t, recovery.Trusted, s.run(5), name)
	}
}

func TestAMasterWhoseReplicaHasTakenOverDoesNotCountWhileItsSuccessorAnswers(t *testing.T) {
	successor := recovery.Replication{ID: "next", Predecessor: "id", IsActive: true}
	s := newSite()
	s.run(5)
	require.Empty(t, s.WithObservation(successor, s.now, s.now).FormerID(s.now), "a shard that began as a copy of another")

	s.loseReplica()
	s.run(1)
	s.master = successor
	s.run(20)
	require.Equal(t, "id", s.FormerID(s.now))
	require.Empty(t, s.FormerID(s.now.Add(10*time.Second)), "the failover was undone")
	s.run(41)
	require.Empty(t, s.FormerID(s.now))
}

func TestHoldersGetTimeToReachASuccessorThatIsNamed(t *testing.T) {
	s := newSite()
	s.run(4)
	s.loseReplica()
	s.named = "replica"
	require.Equal(t, recovery.Doubted, s.run(2.5), "no new locks, but the leases go on")
}

func TestWhatAMasterShowsRightAfterAStallIsNoEvidence(t *testing.T) {
	s := newSite()
	s.run(5)
	asked, stalled := s.now, s.master
	stalled.Replicas, stalled.IsPartitioned = []recovery.Replica{{Addr: "replica", IsLate: true}}, true
	for i := range 5 {
		s.StaleDetector = s.WithObservation(stalled, asked.Add(time.Duration(i)*time.Second), asked.Add(5*time.Second))
	}
	require.NotEqual(t, recovery.Replaced, s.Trust(asked.Add(5*time.Second)))
}

func TestALockerThatHasNotSeenAReplicaGoDoubtsItsMasterUntilItKnowsWhy(t *testing.T) {
	isNew := func(s *site) { s.delayReplica() }
	wasIdle := func(s *site) {
		s.speak = 0
		s.run(0.5)
		s.loseReplica()
		s.now = s.now.Add(20 * time.Second)
	}
	for _, event := range []func(*site){isNew, wasIdle} {
		begin := func() *site {
			s := newSite()
			event(s)
			s.speak = 0
			require.Equal(t, recovery.Doubted, s.run(0.5))
			return s
		}
		s := begin()
		require.Equal(t, recovery.Doubted, s.WithClientList(1, 3).Trust(s.now))
		require.Equal(t, recovery.Trusted, s.WithClientList(2, 3).Trust(s.now))
		require.Equal(t, recovery.Trusted, s.WithClientList(1, 2).Trust(s.now), "the other one cannot fail over alone")
		require.Equal(t, recovery.Trusted, s.WithClientList(0, 0).Trust(s.now), "the master does not list its clients")
		require.Equal(t, recovery.Replaced, s.run(3.5))

		s = begin()
		s.speak = 2
		s.run(2)
		require.Equal(t, recovery.Trusted, s.run(10))

		s = begin()
		s.isDeaf = true
		s.run(10)
		require.Equal(t, recovery.Doubted, s.Trust(s.now), "a Sentinel client cannot subscribe without its Sentinels")
	}

	s := newSite()
	s.delayReplica()
	s.master.Sentinels, s.speak = 0, 0
	require.Equal(t, recovery.Trusted, s.run(10), "nobody could replace it")
}

func TestAMasterThatHasLostItsReplicaAndItsSentinelsIsDoubtedAtOnce(t *testing.T) {
	s := newSite()
	s.isDeaf = true
	s.run(0.5)
	s.loseReplica()
	s.master.Sentinels = 1
	require.Equal(t, recovery.Doubted, s.run(0.5))
}

func TestALockerThatDoesNotListenForgetsSentinelsToo(t *testing.T) {
	s := newSite()
	s.isDeaf = true
	s.run(1)
	s.master.Sentinels, s.speak = 0, 0
	s.run(70)
	s.loseReplica()
	s.isDeaf = false
	require.Equal(t, recovery.Trusted, s.run(10))
}

func TestWritesCountAsReplicatedOnceEachReplicaHasThem(t *testing.T) {
	s := newSite()
	s.master.Offset, s.master.Replicas = 100, []recovery.Replica{{Addr: "a", Offset: 100}, {Addr: "b", Offset: 99}}
	s.run(0.5)
	marked := s.now
	s.master.Offset = 200
	s.run(2)
	require.Zero(t, s.ReplicatedBefore())

	s.master.Replicas[1].Offset = 100
	s.run(2)
	require.Equal(t, marked, s.ReplicatedBefore())

	s.master.Replicas = []recovery.Replica{{Addr: "a", Offset: 200}}
	s.run(20)
	require.Equal(t, marked, s.ReplicatedBefore(), "the one that has left may be the successor")

	acknowledged := s.now.Add(-recovery.WatchInterval)
	s.loseReplica()
	s.named = "a"
	s.run(2)
	require.Equal(t, acknowledged, s.ReplicatedBefore(), "not if the Sentinels name the other")
}

func TestOnlyALockerInUseListensToTheSentinels(t *testing.T) {
	s := newSite()
	s.run(0.5)
	require.False(t, s.NeedsHellos(recovery.ListenTime, s.now))
	s.run(0.5)
	require.True(t, s.NeedsHellos(recovery.ListenTime, s.now))
	s.now = s.now.Add(20 * time.Second)
	require.False(t, s.NeedsHellos(recovery.ListenTime, s.now))
	s.run(0.5)
	require.False(t, s.NeedsHellos(recovery.ListenTime, s.now))
}

func TestAClientBacksOffFromAskingTheAddress(t *testing.T) {
	s, last := newSite(), clock.Instant(0)
	asks := func(seconds int) (n int) {
		for range 2 * seconds {
			if s.run(0.5); s.NeedsNewConnection(last, s.now) {
				last, n = s.now, n+1
			}
		}
		return n
	}
	require.Zero(t, asks(100), "beside a healthy replica")
	s.loseReplica()
	require.Equal(t, 10, asks(10))
	require.Equal(t, 5, asks(13), "a holder still arrives within the pause")
	require.Equal(t, 20, asks(600))
	s.addReplica()
	require.Zero(t, asks(100))

	s.master.Replicas[0].Addr = "moved"
	asks(30)
	s.loseReplica()
	require.GreaterOrEqual(t, asks(10), 9, "while the former address of the replica is still missing")
}
