package transport

import (
	"context"
	"errors"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock/internal/scripts"
)

// This file runs a script that changes nothing, past the lanes. It is for a question that the library repeats on its own,
// and that no caller waits for. Such a script gets no copy and no probe, and tells the lanes nothing about the server.
// The client's Limiter does not see it either, because its failures must not open the program's circuit breaker.

// RunAside runs e on a connection of the client's pools, and waits as long as the client does. While an answer to a lane is
// overdue, the pools are left to its probes and releases, and RunAside is RunOnNewConnection.
func (s *Sender) RunAside(ctx context.Context, e scripts.Eval) (any, error) {
	server, _ := s.client.ServerOf(e.Key())
	s.mu.Lock()
	isOverdue := s.laneOf(route{server: server}).isOverdue(s.now())
	s.mu.Unlock()
	if isOverdue {
		return s.RunOnNewConnection(ctx, e)
	}
	return s.runInPools(ctx, e, server)
}

// runInPools runs e, whose server may be nil.
func (s *Sender) runInPools(ctx context.Context, e scripts.Eval, server Server) (any, error) {
	c := s.client
	ctx, via, isPipeline := detach(ctx), c.Commander, s.asidesInPipeline(server)
	if server != nil && !c.IsSharded() && !c.isWrapped() { // A wrapper must see the command.
		via = server.withoutLimiter()
	}
	run := func(withSource bool) (any, error) {
		cmds := []command{commandOf(ctx, e, withSource)}
		if isPipeline {
			execPipeline(ctx, via.Pipeline(), cmds, nil)
		} else {
			cmds[0].settle(via.Process(ctx, &cmds[0]))
		}
		return cmds[0].Result()
	}
	answer, err := run(false)
	if isScriptMissing(err) {
		return run(true)
	}
	return answer, err
}

// asidesInPipeline reports whether runInPools takes the pool for pipelines. A script that meets a stall keeps its connection,
// and no login succeeds meanwhile. So it should leave an idle connection in that pool, on which all releases can leave. If
// there is none, it opens one. It also keeps out of a main pool that the program needs.
func (s *Sender) asidesInPipeline(server Server) bool {
	if !s.pipelines() || s.client.Kind == Ring { // The program may close its Ring at any moment: see isClosedRing.
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	main, pipelines := s.laneOf(route{server: server}).pools()
	return pipelines.idle == 0 || 2*main.inUse >= main.size
}

// RunOnNewConnection runs e on a connection outside the pools, once the server answers a PING. If the server of the script's
// key is not known, it has to use the pools.
func (s *Sender) RunOnNewConnection(ctx context.Context, e scripts.Eval) (any, error) {
	c := s.client
	c.ReloadSlots() // The server may come back at another address.
	server, err := c.ServerOf(e.Key())
	if err != nil {
		return nil, err
	}
	if server == nil || c.RenamesKeys.Load() {
		return s.runInPools(ctx, e, server)
	}
	bounded, cancel := context.WithTimeout(detach(ctx), maxNewConnectionTime)
	defer cancel()
	server, timeout := server.withoutLimiter(), min(c.ReadTimeout(server), maxNewConnectionTime)
	if err := server.pingOutsidePools(bounded, timeout); err != nil {
		return nil, err
	}
	cmd := commandOf(bounded, e, true)
	if _, err := server.processOutsidePools(bounded, &cmd, timeout); err != nil {
		return nil, err
	}
	if IsAnswer(cmd.Err()) && c.isWrapped() { // The program's wrapper may give the key a name that is allowed.
		return s.runInPools(ctx, e, server)
	}
	return cmd.Result()
}

func (c *Client) isWrapped() bool { return c.Type != c.InnerType }

func commandOf(ctx context.Context, e scripts.Eval, withSource bool) command {
	c := command{Cmd: redis.NewCmd(ctx, e.Command(withSource)...)}
	c.SetFirstKeyPos(scripts.FirstKey)
	return c
}

// withoutLimiter returns a copy of the client that shares its pools and its hooks.
func (s server) withoutLimiter() Server {
	original := s.client.Options()
	if original.Limiter == nil {
		return s
	}
	clone := s.client.WithTimeout(original.ReadTimeout)
	clone.Options().WriteTimeout, clone.Options().Limiter = original.WriteTimeout, nil
	return server{clone}
}

// pingOutsidePools fails unless the server answers on a new connection, and is not loading its data. The client's hooks
// do not see the PING of a PubSub, so a circuit breaker among them does not count that answer.
func (s server) pingOutsidePools(ctx context.Context, timeout time.Duration) error {
	pubSub := s.forPubSub().WithTimeout(timeout).Subscribe(ctx)
	defer pubSub.Close()
	if err := pubSub.Ping(ctx); err != nil {
		return err
	}
	_, err := pubSub.ReceiveTimeout(ctx, timeout)
	if _, isReply := errors.AsType[redis.Error](err); isReply && !redis.IsLoadingError(err) {
		return nil // The user may lack the permission for PING.
	}
	return err
}
