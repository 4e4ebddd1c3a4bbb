package peer_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/bench/internal/peer"
)

const ttl = 10 * time.Second

var (
	oneNodeOnly = []peer.Contestant{peer.Redislock, peer.RedislockExponential, peer.Rueidislock}
	anyNodes    = []peer.Contestant{
		peer.Distlock, peer.DistlockUnfenced, peer.Redsync, peer.RedsyncFailFast, peer.RedsyncEager,
		peer.ByHand, peer.ScriptsByHand, peer.UnfencedByHand, peer.WaitAll, peer.AutoPipelined,
		peer.AutoPipelinedScripts, peer.Queued,
	}
)

func TestCheckExclusionRejectsALockThatDoesNotExclude(t *testing.T) {
	c := peer.Contestant{Name: "nothing", Open: func(peer.Settings, int) ([]peer.Locker, error) {
		return []peer.Locker{noLock{}, noLock{}}, nil
	}}
	require.ErrorContains(t, peer.CheckExclusion(t.Context(), c, peer.Settings{}), "nothing does not exclude")
}

type noLock struct{}

func (noLock) Acquire(context.Context, string) (peer.Lock, error) { return noLock{}, nil }
func (noLock) Try(context.Context, string) (peer.Lock, error)     { return noLock{}, nil }
func (noLock) Release(context.Context) error                      { return nil }
func (noLock) Close() error                                       { return nil }
