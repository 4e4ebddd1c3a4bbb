//go:build integration && long && unix

package docs_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// These plays have the manifests' own TTL and probes, at the pace of a kubelet.
func TestOnlyAHungLeaderIsReplaced(t *testing.T) {
	service, run := leaderRecipes(t)
	service.hasRealPace, run.hasRealPace = true, true
	playAll(t, map[string]func(*testing.T){
		"a deadlocked service": service.playHungLeader,
		"a hung program":       run.playHungLeader,
		"a healthy service":    service.playHealthyLeader,
		"a healthy program":    run.playHealthyLeader,
	})
}

func (r leaderRecipe) playHungLeader(t *testing.T) {
	d := r.apply(t, 0)
	leader, since := d.awaitLeader(), time.Now()
	d.touch(leader.name + ".hung")
	d.await("a standby leads", func() bool { return len(d.journal()) > 1 })
	took := time.Since(since)
	t.Logf("a standby leads after %v", took.Round(100*time.Millisecond))
	require.Less(t, took, 30*time.Second)
	require.NotSame(t, leader, d.awaitLeader())
	require.Equal(t, 1, leader.status().evicted)
	require.Zero(t, leader.status().killed, "the kubelet's SIGKILL prevents the release")
}

// playHealthyLeader has an idle time, an outage that the lease outlasts, and one that it does not.
func (r leaderRecipe) playHealthyLeader(t *testing.T) {
	d := r.apply(t, 0)
	leader := d.awaitLeader()
	time.Sleep(25 * time.Second)
	d.redis.Freeze()
	time.Sleep(10 * time.Second)
	d.redis.Thaw()
	time.Sleep(10 * time.Second)
	require.Equal(t, []string{"begin " + leader.name}, d.journal())
	d.redis.Kill()
	d.await("the leader stops", func() bool { return slices.Contains(d.journal(), "end "+leader.name) })
	time.Sleep(25 * time.Second) // A probe that is going to fail has reached its threshold by now.
	d.redis.Restart()
	d.awaitLeader()
	d.requireNoOverlap()
	for _, p := range d.pods {
		var exits []int
		if r.isRun && p == leader {
			exits = []int{79}
		}
		s := p.status()
		require.Zero(t, s.evicted+s.killed, "%s: %+v", p.name, s)
		require.Equal(t, exits, s.exits, p.name)
	}
}
