package monitor

import (
	"context"
	"errors"
	"os"
	"regexp"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lilith/distlock/internal/clock"
	"github.com/lilith/distlock/internal/recovery"
	"github.com/lilith/distlock/internal/scripts"
	"github.com/lilith/distlock/internal/transport"
)

// This file listens to the Sentinels of a master, on that master. It never connects to a Sentinel.

// HelloChannel is where Sentinels announce themselves and their master.
const HelloChannel = "__sentinel__:hello"

// listen adds hellos to the standing of s, for as long as that is about the master with the replication ID id, and needs them.
func (m *Monitor) listen(s *server, key, id string) {
	const retryDelay = 2 * time.Second
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	maxIdle := recovery.ListenTime
	select {
	case <-m.cfg.Closing: // A renewed lease outlasts Close, and its watch keeps the subscription.
		maxIdle = 2 * recovery.WatchInterval
	default:
		go func() {
			select {
			case <-m.cfg.Closing:
				cancel()
			case <-ctx.Done():
			}
		}()
	}
	err := m.receiveHellos(ctx, key, func(hello *recovery.Hello) bool {
		m.mu.Lock()
		defer m.mu.Unlock()
		a, now := &s.audit, clock.Now()
		switch {
		case a.standing.ID() != id || !a.standing.NeedsHellos(maxIdle, now):
			return false
		case hello != nil:
			a.standing = a.standing.WithHello(*hello)
		case !s.watch.IsOverdue(now): // A pause of writes holds up scripts and hellos, but not pings.
			a.standing = a.standing.WithPong(now)
		}
		return true
	})

	m.mu.Lock()
	defer m.mu.Unlock()
	a, now := &s.audit, clock.Now()
	a.isListening = false
	if a.standing.ID() == id {
		a.standing = a.standing.WithoutHellos(now)
	}
	if err != nil && ctx.Err() == nil && a.standing.ID() == id { // The failure says nothing about a successor.
		a.listenAfter = now.Add(retryDelay)
	}
	if m.cfg.IsRefusal(err) {
		m.blind(s, err.Error(), true)
	}
}

// receiveHellos subscribes, and calls note with each hello, and with nil for each answer to a ping, until that returns false.
func (m *Monitor) receiveHellos(ctx context.Context, key string, note func(*recovery.Hello) bool) error {
	const deadAfter = 5 * time.Second // without the answer to a ping
	sub, err := m.cfg.Client.PubSub(ctx, key)
	if err != nil {
		return err
	}
	defer sub.Close()
	defer context.AfterFunc(ctx, func() { _ = sub.Close() })()
	if err := sub.PSubscribe(ctx, HelloChannel); err != nil { // by pattern, or the master would count this as a Sentinel
		return err
	}
	pingedAt, isAnswered := clock.Now(), false // The subscription's own answer stands for the first one.
	for goesOn := true; goesOn; {
		wait := deadAfter
		if isAnswered {
			wait = recovery.PingInterval
		}
		received, err := sub.ReceiveTimeout(ctx, max(wait-clock.Since(pingedAt), time.Millisecond))
		if err != nil && (!isAnswered || !errors.Is(err, os.ErrDeadlineExceeded)) {
			return err
		}
		switch received := received.(type) {
		case *redis.Subscription:
			isAnswered = true
		case *redis.Pong:
			isAnswered, goesOn = true, note(nil)
		case *redis.Message:
			if hello, is := parseHello(received.Payload); is {
				goesOn = note(&hello)
			}
		}
		if isAnswered && clock.Since(pingedAt) >= recovery.PingInterval {
			pingedAt, isAnswered = clock.Now(), false
			if err := sub.Ping(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

// parseHello parses "ip,port,run ID,epoch,master's name,master's ip,master's port,master's epoch" (sentinel.c,
// sentinelSendHello). A Sentinel may know one master by several names, and then subscribes for each.
func parseHello(text string) (recovery.Hello, bool) {
	f := strings.Split(text, ",")
	if len(f) != 8 {
		return recovery.Hello{}, false
	}
	return recovery.Hello{Sentinel: f[2] + " " + f[4], Master: f[5] + ":" + f[6], ConfigEpoch: wholeNumber(f[7])}, true
}

// sentinelClient matches the connection on which a Sentinel pings its master each second.
var sentinelClient = regexp.MustCompile(` name=sentinel-(\w+)-cmd age=\d+ idle=(\d+) `)

// countSentinels returns how many Sentinels have just reached the master of key, and how many are connected to it. Both are
// 0 if it does not tell.
func (m *Monitor) countSentinels(ctx context.Context, key string) (active, listed int) {
	server, _ := m.cfg.Client.ServerOf(key)
	answer, _ := m.cfg.Query(ctx, scripts.Eval{}, &transport.Direct{Server: server, Key: key, Words: []any{"client", "list", "type", "normal"}})
	list, _ := answer.(string)
	isActive := make(map[string]bool) // A Sentinel that has restarted may have left a dead connection.
	for _, match := range sentinelClient.FindAllStringSubmatch(list, -1) {
		if wholeNumber(match[2]) < lateAfter && !isActive[match[1]] {
			active++
		}
		isActive[match[1]] = isActive[match[1]] || wholeNumber(match[2]) < lateAfter
	}
	return active, len(isActive)
}
