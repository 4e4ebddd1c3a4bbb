package sim

import (
	"context"
	"net"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/rig/twin"
)

// A clientSet has a go-redis client without connections for each node. It is created outside of any bubble and
// reused by all runs, because creating a client costs as much as a hundred requests.
type clientSet struct {
	newLocker func(distlock.Config) (*distlock.Locker, error)
	user      *client // set by each run
}

func (s *clientSet) handle(node int, cmd redis.Cmder) error {
	r := s.user.run
	return r.net.roundTrip(s.user, r.nodes[node], cmd)
}

func (s *clientSet) dial(ctx context.Context, node int) (net.Conn, error) {
	r := s.user.run
	return r.net.subscribe(ctx, s.user, r.nodes[node])
}

// A clientPool has the sets for each number of nodes.
type clientPool map[int][]*clientSet

// grow makes sure that there is a set for each of so many clients.
func (p clientPool) grow(nodes, clients int) {
	for len(p[nodes]) < clients {
		s := &clientSet{}
		s.newLocker = twin.Lockers(nodes, s.handle, s.dial)
		p[nodes] = append(p[nodes], s)
	}
}

var pool = clientPool{}
