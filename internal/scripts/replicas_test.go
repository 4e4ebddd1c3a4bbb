package scripts_test

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/alicebob/miniredis/v2"
	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/advice/deployment"
	"github.com/lilith/distlock/internal/majority"
)

func TestLuaAndGoCountTheSameReplicas(t *testing.T) {
	const (
		online        = "ip=127.0.0.1,port=1,state=online,offset=14,lag=1"
		hung          = "ip=127.0.0.1,port=2,state=online,offset=14,lag=20"
		syncing       = "ip=127.0.0.1,port=3,state=wait_bgsave,offset=0,lag=0"
		backup        = "ip=127.0.0.1,port=0,state=wait_bgsave,offset=0,lag=0"
		follower      = "ip=127.0.0.1,port=0,state=online,offset=0,lag=0" // redis-cli --replica
		mainChannel   = "ip=127.0.0.1,port=4,state=bg_transfer,offset=0,lag=0,type=main-channel"
		secondChannel = "ip=127.0.0.1,port=4,state=wait_bgsave,offset=0,lag=0,type=rdb-channel"
		portless      = "ip=127.0.0.1,port=0,state=online,offset=14,lag=0" // a replica that listens only on a Unix socket
		portlessCopy  = "ip=127.0.0.1,port=0,state=wait_bgsave,offset=0,lag=0,type=rdb-channel"
		placeholder   = "ip=0.0.0.0,port=0,state=online,offset=0,lag=0" // Redis Software, as in Azure Managed Redis
		announcedCopy = "ip=0.0.0.0,port=5,state=wait_bgsave,offset=0,lag=0,type=rdb-channel"
		hidden        = ""
		migration     = hidden
	)
	source, err := os.ReadFile("lib/replicas.lua")
	require.NoError(t, err)
	client := redis.NewClient(&redis.Options{Addr: miniredis.RunT(t).Addr()})
	defer client.Close()
	inLua := func(expression string, args ...any) int {
		n, err := client.Eval(t.Context(), "local notes\n"+string(source)+"return "+expression, nil, args...).Int()
		require.NoError(t, err)
		return n
	}
	for _, c := range []struct {
		lines                             []string
		connected, online, working, addrs int
	}{
		{nil, 0, 0, 0, 0},
		{[]string{online, hung, syncing}, 3, 2, 1, 2},
		{[]string{backup, online, online, follower}, 2, 2, 2, 2},
		{[]string{online, mainChannel, secondChannel}, 2, 1, 1, 1},
		{[]string{online, online, online, online, online, backup}, 5, 5, 5, 5},
		{[]string{online, online, portless}, 3, 3, 3, 2},
		{[]string{online, portlessCopy}, 1, 1, 1, 1},
		{[]string{placeholder}, 1, 1, 1, 0},
		{[]string{placeholder, backup, online}, 2, 2, 2, 1},
		{[]string{online, announcedCopy}, 1, 1, 1, 1},
		{[]string{hidden, hidden, hidden}, 3, 3, 3, 0},
		{[]string{online, online, migration, migration}, 2, 2, 2, 2},
		{[]string{online, online, online, migration, migration}, 3, 3, 3, 3},
		{[]string{backup, migration, migration}, 0, 0, 0, 0},
	} {
		info := fmt.Sprintf("# Replication\r\nrole:master\r\nconnected_slaves:%d\r\n", len(c.lines))
		for i, line := range c.lines {
			if line != hidden {
				info += fmt.Sprintf("slave%d:%s\r\n", i, line)
			}
		}
		r := deployment.ParseReplicas(info)
		require.Equal(t, []int{c.connected, c.online, c.working, c.addrs}, []int{r.Connected, r.Online, r.Working, len(r.Addrs)}, info)
		require.Equal(t, c.connected, inLua("countReplicas(ARGV[1])", info), info)
		needsWait := inLua("select(2, countReplicas(ARGV[1])) and 1 or 0", info) == 1
		require.Equal(t, !strings.Contains(info, "slave0") || slices.Contains(c.lines, placeholder), needsWait, info)
		for needed := 1; needed <= 3; needed++ {
			tooMany := inLua("noteReplicas(ARGV[1], ARGV[2]) or notes and notes.replicas or 0", info, needed) == c.connected && c.connected > 0
			require.Equal(t, needed < majority.OfReplicas(c.connected), tooMany, "MinReplicas %d of %s", needed, info)
		}
	}
	require.False(t, deployment.ParseReplicas("role:master\r\n").IsKnown)
	require.Equal(t, -1, inLua("countReplicas(ARGV[1]) or -1", "role:master\r\n"))
}
