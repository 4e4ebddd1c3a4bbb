package diagnose

import (
	"cmp"
	"context"
	"strings"
	"sync"
	"time"

	"github.com/google/uuid"
	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock"
	"github.com/lilith/distlock/internal/advice/finding"
	"github.com/lilith/distlock/internal/advice/remedy"
	"github.com/lilith/distlock/internal/advice/wording"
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

func (p *probe) wantsWakeups() bool { return !p.cfg.NoWakeups && p.node.CanNotify() }

func (p *probe) tryWakeups(ctx context.Context) (w wakeups) {
	if !p.wantsWakeups() || p.server == nil {
		return w
	}
	channel := scripts.ChannelPrefix + uuid.NewString()
	var steps sync.WaitGroup
	steps.Go(func() { w.queue = p.tryQueue(ctx) })
	steps.Go(func() {
		w.publish = p.publish(ctx, channel)
		if w.publish != nil {
			return
		}
		if err := p.eval(ctx, "return redis.call('PUBLISH', '"+channel+"', '')", p.key); remedy.IsRefusedCommand(err) {
			w.publish = err // A service may refuse it only in scripts.
		}
	})
	w.receive, w.subscribe = call(ctx, p.caller(p.name), func(ctx context.Context) (receive, subscribe error) {
		pubsub, err := p.client.PubSub(ctx, p.key)
		if err != nil {
			return nil, err
		}
		defer pubsub.Close()
		if err := pubsub.Subscribe(ctx, channel); err != nil {
			return nil, err
		}
		if _, err := pubsub.ReceiveTimeout(ctx, p.caller(p.name).limit); err != nil {
			return nil, err
		}
		return p.receive(ctx, pubsub, channel), nil
	})
	steps.Wait()
	return w
}

// tryQueue enters the queue of waiters and leaves it. The scripts of a lock ignore errors of ZREM.
func (p *probe) tryQueue(ctx context.Context) error {
	const entry = "p" + scripts.ChannelPrefix + "check"
	req := &distlock.Request{Key: p.key, TTL: time.Second, NodeTimeout: p.timeout}
	if err := p.node.Do(ctx, node.Enqueue(req, entry, 0)).Err; err != nil {
		return err
	}
	return p.eval(ctx, "return redis.call('ZREM', KEYS[1], '"+entry+"')", scripts.QueueKey(p.key))
}

func (p *probe) publish(ctx context.Context, channel string) error {
	return p.send(ctx, p.server, redis.NewCmd(ctx, "publish", channel, ""))
}

// receive waits for a message, and for the answer to the PING that keeps a subscription alive.
func (p *probe) receive(ctx context.Context, pubsub transport.PubSub, channel string) error {
	err := cmp.Or(pubsub.Ping(ctx), p.publish(ctx, channel))
	for gotPong, gotMessage := false, false; err == nil && (!gotPong || !gotMessage); {
		var got any
		switch got, err = pubsub.ReceiveTimeout(ctx, p.caller(p.name).limit); got.(type) {
		case *redis.Pong:
			gotPong = true
		case *redis.Message:
			gotMessage = true
		}
	}
	return err
}

// lacksChannels reports whether the user seems to lack the pattern of the channels.
func (p *probe) lacksChannels(ctx context.Context) bool {
	w := p.wakeups
	return remedy.IsPermissionError(w.publish) && remedy.IsPermissionError(w.subscribe) &&
		(p.newGrant(ctx, w.publish).Channels || p.newGrant(ctx, w.subscribe).Channels)
}

// reportWakeups reports why waiters are not notified on a server whose locks work.
func (p *probe) reportWakeups(ctx context.Context) {
	err := cmp.Or(p.wakeups.queue, p.wakeups.publish, p.wakeups.subscribe, p.wakeups.receive)
	if err == nil {
		return
	}
	advice := "enable PUBLISH, SUBSCRIBE and sorted sets on the server and its proxies"
	if command := remedy.RefusedCommand(err); command != "" {
		advice = "let the server and its proxies accept " + command + ", which notifications need"
		if strings.HasPrefix(command, "Z") {
			advice += "; shared leases fail without it"
		}
	} else if remedy.IsPermissionError(err) {
		g := p.newGrant(ctx, err)
		g.Keys, g.Channels = false, p.lacksChannels(ctx)
		advice = p.grantRemedy(g)
	}
	advice = p.words.Sprintf("%s; or %s", wording.AcceptPolling, advice)
	if node.IsTransient(err) {
		advice = checkAgain
	}
	_, bare := remedy.Split(err)
	p.report(finding.NoNotifications, "waiters poll instead of being notified: "+bare.Error(), advice)
}
