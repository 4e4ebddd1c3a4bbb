package diagnose

import (
	"cmp"
	"context"
	"errors"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/google/uuid"
	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock/internal/advice/finding"
	"github.com/lilith/distlock/internal/advice/remedy"
	"github.com/lilith/distlock/internal/advice/wording"
	"github.com/lilith/distlock/internal/backend"
	"github.com/lilith/distlock/internal/node"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/transport"
)

// wakeups has the errors of the steps that the notification of a waiter takes.
type wakeups struct {
	queue     error
	publish   error
	subscribe error
	receive   error // on a subscription that the server has confirmed
}

func (v *visit) wantsWakeups() bool { return !v.cfg.NoWakeups && v.node.CanNotify() }

func (v *visit) tryWakeups(ctx context.Context) (w wakeups) {
	if !v.wantsWakeups() || v.server == nil {
		return w
	}
	channel := scripts.ChannelPrefix + uuid.NewString()
	var steps sync.WaitGroup
	steps.Go(func() { w.queue = v.tryQueue(ctx) })
	steps.Go(func() {
		w.publish = v.send(ctx, v.server, redis.NewCmd(ctx, "publish", channel, ""))
		if w.publish != nil {
			return
		}
		if err := v.publish(ctx, channel, "", v.key); remedy.IsRefusedCommand(err) {
			w.publish = err // A service may refuse it only in scripts.
		}
	})
	w.receive, w.subscribe = call(ctx, v.caller(v.name), func(ctx context.Context) (receive, subscribe error) {
		pubsub, err := v.client.PubSub(ctx, v.key)
		if err != nil {
			return nil, err
		}
		defer pubsub.Close()
		if err := pubsub.Subscribe(ctx, channel); err != nil {
			return nil, err
		}
		if _, err := pubsub.ReceiveTimeout(ctx, v.caller(v.name).limit); err != nil {
			return nil, err
		}
		return v.receive(ctx, pubsub, channel), nil
	})
	steps.Wait()
	return w
}

// tryQueue enters the queue of waiters and leaves it. The scripts of a lock ignore errors of ZREM.
func (v *visit) tryQueue(ctx context.Context) error {
	const entry = "p" + scripts.ChannelPrefix + "check"
	req := &backend.AwaitRequest{Key: v.key, TTL: time.Second, NodeTimeout: v.timeout}
	if err := v.node.Do(ctx, node.Enqueue(req, entry, 0)).Err; err != nil {
		return err
	}
	return v.eval(ctx, "return redis.call('ZREM', KEYS[1], '"+entry+"')", scripts.QueueKey(v.key))
}

// publish publishes message once for each key, from a script on that key, as a release does.
func (v *visit) publish(ctx context.Context, channel, message string, keys ...string) error {
	const script = "return redis.call('PUBLISH', ARGV[1], ARGV[2])"
	var cmds []redis.Cmder
	for _, key := range keys {
		cmds = append(cmds, redis.NewCmd(ctx, "eval", script, 1, key, channel, message))
	}
	return remedy.InScript(v.send(ctx, v.client, cmds...), script, v.cfg.FailoverGuard > 0)
}

// keysOfHiddenShards returns v.key, and further keys if a proxy may hide shards behind the server's address. A script runs
// on the shard of its key, and its message may reach only the subscribers of that shard.
func (v *visit) keysOfHiddenShards() []string {
	count := 12 // With two shards, all of them are on the subscriber's in one of 4,096 checks.
	if v.cfg.NoPipelining {
		count = 3 // Each takes a round trip, within the time of one request.
	}
	keys := []string{v.key}
	for len(keys) < count && !v.client.IsSharded() {
		keys = append(keys, v.newKey())
	}
	return keys
}

var errUndelivered = errors.New("a message that a script has published did not arrive")

// receive waits for the messages of scripts, and for the answer to the PING that keeps a subscription alive.
func (v *visit) receive(ctx context.Context, pubsub transport.PubSub, channel string) error {
	const message = "check"
	keys := v.keysOfHiddenShards()
	err := v.publish(ctx, channel, message, keys...)
	if _, isMoved := redis.IsMovedError(err); isMoved {
		return nil // checkCluster reports that the client does not fit.
	}
	err = cmp.Or(err, pubsub.Ping(ctx))
	for gotPong, missing := false, len(keys); err == nil && (!gotPong || missing > 0); {
		limit := v.caller(v.name).limit
		if gotPong { // On one server, the messages have come before the answer to PING.
			limit = v.timeout
		}
		var got any
		got, err = pubsub.ReceiveTimeout(ctx, limit)
		switch got := got.(type) {
		case *redis.Pong:
			gotPong = true
		case *redis.Message:
			if got.Payload == message {
				missing--
			}
		}
		if gotPong && errors.Is(err, os.ErrDeadlineExceeded) {
			return errUndelivered
		}
	}
	return err
}

// lacksChannels reports whether the user seems to lack the pattern of the channels.
func (v *visit) lacksChannels(ctx context.Context) bool {
	w := v.wakeups
	return remedy.IsPermissionError(w.publish) && remedy.IsPermissionError(w.subscribe) &&
		(v.newGrant(ctx, w.publish).Channels || v.newGrant(ctx, w.subscribe).Channels)
}

// reportWakeups reports why waiters are not notified on a server whose locks work.
func (v *visit) reportWakeups(ctx context.Context) {
	err := cmp.Or(v.wakeups.queue, v.wakeups.publish, v.wakeups.subscribe, v.wakeups.receive)
	if err == nil {
		return
	}
	advice, command := v.words.Sprintf("%s", wording.AcceptPolling), remedy.RefusedCommand(err)
	switch {
	case node.IsTransient(err):
		advice = checkAgain
	case strings.HasPrefix(command, "Z"):
		advice = "let the server and its proxies accept " + command + ", which notifications need; shared leases fail without it"
	case command != "" && !v.settings.isManaged():
		advice = "let the server and its proxies accept " + command + ", which notifications need"
	case command == "" && remedy.IsPermissionError(err):
		g := v.newGrant(ctx, err)
		g.Keys, g.Channels = false, v.lacksChannels(ctx)
		advice = v.grantRemedy(g)
	}
	_, bare := remedy.Split(err)
	v.report(finding.NoNotifications, "waiters poll instead of being notified: "+bare.Error(), advice)
}
