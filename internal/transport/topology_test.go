package transport_test

import (
	"context"
	"net"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lilith/distlock/internal/test/redistest"
	"github.com/lilith/distlock/internal/transport"
)

func TestTheMasterOfARedirectionIsFoundInEachFormOfAddress(t *testing.T) {
	newPort := func() string {
		_, port, _ := net.SplitHostPort(redistest.ClosedAddr(t))
		return ":" + port
	}
	const v4, v6 = "127.0.0.1", "::ffff:127.0.0.1" // two names of the reserved ports
	source, shared, unique := newPort(), newPort(), newPort()
	var slots []redis.ClusterSlot
	for i, addr := range []string{v4 + source, v4 + shared, "[" + v6 + "]" + shared, "localhost" + shared, v4 + unique} {
		slots = append(slots, redis.ClusterSlot{Start: i, End: i, Nodes: []redis.ClusterNode{{Addr: addr}}})
	}
	cluster := redis.NewClusterClient(&redis.ClusterOptions{
		ClusterSlots: func(context.Context) ([]redis.ClusterSlot, error) { return slots, nil },
	})
	t.Cleanup(func() { _ = cluster.Close() })
	client := transport.Of(cluster)
	from, _ := transport.Of(redistest.NewClient(t, v4+source)).ServerOf("")

	for redirection, addr := range map[string]string{
		v4 + shared:             v4 + shared,
		shared:                  v4 + shared,
		v6 + shared:             "[" + v6 + "]" + shared,
		"[" + v6 + "]" + shared: "[" + v6 + "]" + shared,
		"LocalHost" + shared:    "localhost" + shared,
		"localhost" + unique:    v4 + unique,
		"?" + unique:            v4 + unique,
	} {
		master := client.MasterAt(t.Context(), redirection, from)
		require.NotNil(t, master, redirection)
		require.Equal(t, addr, master.Addr(), redirection)
	}
	for _, redirection := range []string{"", "?" + shared, newPort()} {
		require.Nil(t, client.MasterAt(t.Context(), redirection, from), redirection)
	}
}
