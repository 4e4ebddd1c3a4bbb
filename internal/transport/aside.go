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

// RunAside runs e on a connection of the client's pool, and waits as long as the client does.
func (c *Client) RunAside(ctx context.Context, e scripts.Eval) (any, error) {
	ctx, via := detach(ctx), c.Commander
	if s, _ := c.ServerOf(e.Key()); s != nil && !c.IsSharded() && c.Type == c.InnerType { // A wrapper must see the command.
		via = s.withoutLimiter()
	}
	run := func(withSource bool) (any, error) {
		cmd := commandOf(ctx, e, withSource)
		cmd.settle(via.Process(ctx, cmd))
		return cmd.Result()
	}
	answer, err := run(false)
	if isScriptMissing(err) {
		return run(true)
	}
	return answer, err
}

// RunOnNewConnection runs e on a connection outside the pools, once the server answers a PING. If the server of the script's
// key is not known, it is RunAside.
func (c *Client) RunOnNewConnection(ctx context.Context, e scripts.Eval) (any, error) {
	c.ReloadSlots() // The server may come back at another address.
	s, err := c.ServerOf(e.Key())
	if err != nil {
		return nil, err
	}
	if s == nil || c.RenamesKeys.Load() {
		return c.RunAside(ctx, e)
	}
	bounded, cancel := context.WithTimeout(detach(ctx), maxNewConnectionTime)
	defer cancel()
	timeout := min(c.ReadTimeout(s), maxNewConnectionTime)
	if err := s.pingOutsidePools(bounded, timeout); err != nil {
		return nil, err
	}
	cmd := commandOf(bounded, e, true)
	if _, err := s.processOutsidePools(bounded, cmd, timeout); err != nil {
		return nil, err
	}
	if IsAnswer(cmd.Err()) && c.Type != c.InnerType { // The program's wrapper may give the key a name that is allowed.
		return c.RunAside(ctx, e)
	}
	return cmd.Result()
}

func commandOf(ctx context.Context, e scripts.Eval, withSource bool) *command {
	c := &command{Cmd: redis.NewCmd(ctx, e.Command(withSource)...)}
	c.SetFirstKeyPos(scripts.FirstKey)
	return c
}

// withoutLimiter returns a copy of the client that shares its pools and its hooks.
func (s server) withoutLimiter() Commander {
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
