package sim

import (
	"context"
	"fmt"
	"net"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock/internal/rig/twin"
)

// A pooledClient is a go-redis client without connections. It is created outside of any bubble and
// reused by all runs, because creating one costs as much as a hundred requests.
type pooledClient struct {
	client *redis.Client

	// set by each run
	handle func(context.Context, redis.Cmder) error
	dial   func(context.Context) (net.Conn, error)
}

// A clientPool has the pooled clients of each node, by the node's index.
type clientPool [][]*pooledClient

// grow makes sure that each of the nodes has at least the given number of clients.
func (p *clientPool) grow(nodes, clients int) {
	for len(*p) < nodes {
		*p = append(*p, nil)
	}
	for i := range nodes {
		for len((*p)[i]) < clients {
			fresh := &pooledClient{}
			fresh.client = twin.Client(fmt.Sprintf("node-%d", i+1), func(ctx context.Context, cmd redis.Cmder) error {
				return fresh.handle(ctx, cmd)
			}, func(ctx context.Context) (net.Conn, error) { return fresh.dial(ctx) })
			(*p)[i] = append((*p)[i], fresh)
		}
	}
}

var pool clientPool
