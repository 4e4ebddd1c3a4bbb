package node

import (
	"context"
	"errors"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/scripts"
)

// While a Cluster moves a slot, a script that names several keys fails with TRYAGAIN if some of them
// are missing. A script that names one key works throughout. So the lock comes first, and its
// fencing counter or record of a success after it. No tombstone and no notification are left then:
// a late request may set the key once more, until its TTL ends.

// isSlotMoving reports whether a script was refused because a Cluster moves its slot. A key is "non
// local" if it expires after the node has admitted the script.
func isSlotMoving(err error) bool {
	return redis.IsTryAgainError(err) || strings.Contains(err.Error(), "access a non local key")
}

// oneKeyCalls do the work of a script with one key at a time, and answer as the script does.
var oneKeyCalls = map[*scripts.Script]func(*Node, context.Context, *Call) (any, error){
	scripts.Acquire:  (*Node).acquireOneKey,
	scripts.Extend:   (*Node).evalOnLock,
	scripts.Release:  (*Node).evalOnLock,
	scripts.HandOver: (*Node).handOverOneKey,
	scripts.Complete: (*Node).completeOneKey,
	scripts.Inspect:  (*Node).inspectOneKey,
}

// execOneKey makes the call through the Cluster client, which follows the slot.
func (n *Node) execOneKey(ctx context.Context, c *Call, cmd *command) {
	if err := cmd.onWrite(); err != nil {
		cmd.SetErr(err)
		return
	}
	value, err := oneKeyCalls[c.script](n, ctx, c)
	cmd.SetVal(value)
	cmd.SetErr(err)
}

func (n *Node) acquireOneKey(ctx context.Context, c *Call) (any, error) {
	value, err := n.evalOnLock(ctx, c)
	if fenced := len(c.keys()) > 2; err != nil || !fenced || n.parse(c, scripts.Acquire, value).Outcome != distlock.Granted {
		return value, err
	}
	ttl, hint := c.argv()[1], c.argv()[2]
	value, err = n.evalOneKey(ctx, scripts.Raise, scripts.FenceKey(c.key), hint, ttl)
	if err != nil { // a lock without its counter is of no use
		_, _ = n.evalOneKey(ctx, scripts.Release, c.key, c.token, ttl)
	}
	return value, err
}

// handOverOneKey only releases. The successor has to ask by itself.
func (n *Node) handOverOneKey(ctx context.Context, c *Call) (any, error) {
	value, err := n.evalOneKey(ctx, scripts.Release, c.key, c.token, millis(c.ttl))
	return []any{value, errors.New("not acquired: the Cluster moves the slot")}, err
}

// completeOneKey marks the lock as completed for at least a TTL, records the success, and only then
// lets the key end with the period. So a waiter finds the key or the record, and a call that fails
// between two steps can be repeated.
func (n *Node) completeOneKey(ctx context.Context, c *Call) (any, error) {
	if records := len(c.keys()) > 2; !records {
		return n.evalOnLock(ctx, c)
	}
	const done = int64(1)
	record, completed := scripts.SuccessKey(c.key), c.argv()[2]
	value, err := n.evalOneKey(ctx, scripts.Complete, c.key, c.token, millis(c.ttl), completed, millis(max(c.keep, c.ttl)))
	if err != nil {
		return nil, err
	}
	if value != done {
		switch last, err := n.client.Get(ctx, record).Result(); {
		case last == c.token: // by an earlier request, which got no answer
			return done, nil
		case err != nil && !errors.Is(err, redis.Nil):
			return nil, err
		}
		return value, nil
	}
	_, err = n.evalOneKey(ctx, scripts.Success, record, c.token)
	if err == nil && c.keep < c.ttl {
		_, err = n.evalOneKey(ctx, scripts.Complete, c.key, completed, millis(c.ttl), completed, millis(c.keep))
	}
	return done, err
}

// inspectOneKey leaves out the counter, which might be that of a later owner.
func (n *Node) inspectOneKey(ctx context.Context, c *Call) (any, error) {
	value, err := n.evalOnLock(ctx, c)
	state, _ := value.([]any)
	if needsSuccess := c.argv()[0] == "1"; needsSuccess && len(state) > 0 {
		state[len(state)-1], err = n.evalOneKey(ctx, scripts.Success, scripts.SuccessKey(c.key))
	}
	return value, err
}

// evalOnLock runs the call's script with the lock's key alone.
func (n *Node) evalOnLock(ctx context.Context, c *Call) (any, error) {
	return n.evalOneKey(ctx, c.script, c.key, c.argv()...)
}

func (n *Node) evalOneKey(ctx context.Context, s *scripts.Script, key string, argv ...any) (any, error) {
	cmd := redis.NewCmd(ctx, append([]any{"eval", s.Source, 1, key}, argv...)...)
	cmd.SetFirstKeyPos(3)
	_ = n.client.Process(ctx, cmd)
	return cmd.Result()
}
