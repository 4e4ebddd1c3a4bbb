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

// This file finds out whether the Sentinels still reach a master, and which server they take for the
// master. It asks only the master itself, and never connects to a Sentinel.

// HelloChannel is the channel on which each Sentinel publishes a hello every two seconds. A hello
// names the Sentinel and the master in its configuration.
const HelloChannel = "__sentinel__:hello"

// listen subscribes to the hellos on the master of key, whose replication ID is id, and gives them to
// the detector of s. It returns when the detector has moved on to another master or needs no more
// hellos, when the subscription fails, or when the last Locker is closed. A later observation starts
// it again if necessary.
func (m *Monitor) listen(s *server, key, id string) {
	const retryDelay = 2 * time.Second
	ctx, maxIdle := m.untilClose(), recovery.ListenTime
	if ctx != m.open {
		// A renewed lease outlasts Close, and still needs the detection. Keep the subscription for
		// only as long as the watch goes on polling for such a lease.
		maxIdle = 2 * recovery.WatchInterval
	}
	err := m.receiveHellos(ctx, key, func(hello *recovery.Hello) bool {
		m.mu.Lock()
		defer m.mu.Unlock()
		stale, now := &s.stale, clock.Now()
		switch {
		case stale.detector.ID() != id || !stale.detector.NeedsHellos(maxIdle, now):
			return false
		case hello != nil:
			stale.detector = stale.detector.WithHello(*hello)
		case !s.polls.IsOverdue(now):
			// The detector measures the silence of a Sentinel in pongs. A pong does not count while
			// a poll is overdue: CLIENT PAUSE WRITE holds up scripts and hellos but not pings, so
			// healthy Sentinels would look silent.
			stale.detector = stale.detector.WithPong(now)
		}
		return true
	})

	m.mu.Lock()
	defer m.mu.Unlock()
	stale, now := &s.stale, clock.Now()
	stale.isListening = false
	if stale.detector.ID() == id {
		stale.detector = stale.detector.WithoutHellos(now)
	}
	// Delay the next subscription only if it would go to the master on which this one has failed.
	if err != nil && ctx.Err() == nil && stale.detector.ID() == id {
		stale.listenAfter = now.Add(retryDelay)
	}
	if m.cfg.IsRejection(err) {
		m.disableDetection(s, err.Error(), true)
	}
}

// receiveHellos subscribes on the master of key, and pings that master at most once in each
// PingInterval. It calls note with each hello, and with nil for each pong. It returns nil once note
// returns false, and an error if the subscription fails or ctx ends.
func (m *Monitor) receiveHellos(ctx context.Context, key string, note func(*recovery.Hello) bool) error {
	const deadAfter = 5 * time.Second // a connection is given up if a pong takes longer
	sub, err := m.cfg.Client.PubSub(ctx, key)
	if err != nil {
		return err
	}
	defer sub.Close()
	defer context.AfterFunc(ctx, func() { _ = sub.Close() })()
	// Lockers count the Sentinels with PUBSUB NUMSUB, which leaves out patterns. Subscribe by pattern,
	// or each Locker would count as a Sentinel.
	if err := sub.PSubscribe(ctx, HelloChannel); err != nil {
		return err
	}
	pingedAt, isAnswered := clock.Now(), false // PSUBSCRIBE takes the place of the first ping.
	for goesOn := true; goesOn; {
		wait := deadAfter
		if isAnswered {
			wait = recovery.PingInterval
		}
		received, err := sub.ReceiveTimeout(ctx, max(wait-clock.Since(pingedAt), time.Millisecond))
		isPingDue := isAnswered && errors.Is(err, os.ErrDeadlineExceeded)
		if err != nil && !isPingDue {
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

// parseHello parses a hello, which has these fields (sentinel.c, sentinelSendHello):
//
//	ip,port,run ID,epoch,master's name,master's ip,master's port,master's epoch
//
// A Sentinel that knows one master under several names subscribes once for each name. The detector
// compares the Sentinels that it hears with the number of subscribers, so each pair of run ID and
// name counts as one Sentinel.
func parseHello(text string) (recovery.Hello, bool) {
	f := strings.Split(text, ",")
	if len(f) != 8 {
		return recovery.Hello{}, false
	}
	return recovery.Hello{Sentinel: f[2] + " " + f[4], Master: f[5] + ":" + f[6], ConfigEpoch: wholeNumber(f[7])}, true
}

// sentinelClient matches the line of CLIENT LIST for the connection on which a Sentinel pings its
// master each second. Its groups are the ID of the Sentinel, and the seconds since its last command.
var sentinelClient = regexp.MustCompile(` name=sentinel-(\w+)-cmd age=\d+ idle=(\d+) `)

// countSentinels reads CLIENT LIST on the master of key. listed is the number of Sentinels that have
// a connection, and active the number of those that have used it within the last two seconds. Both
// are 0 if the command fails.
func (m *Monitor) countSentinels(ctx context.Context, key string) (active, listed int) {
	server, _ := m.cfg.Client.ServerOf(key)
	clientList := &transport.Direct{Server: server, Key: key, Words: []any{"client", "list", "type", "normal"}}
	answer, _, _ := m.cfg.Query(ctx, scripts.Eval{}, clientList)
	list, _ := answer.(string)
	isActive := make(map[string]bool) // by ID, because a Sentinel that has restarted may have left a dead connection
	for _, match := range sentinelClient.FindAllStringSubmatch(list, -1) {
		id, isRecent := match[1], wholeNumber(match[2]) < lateAfter
		if isRecent && !isActive[id] {
			active++
		}
		isActive[id] = isActive[id] || isRecent
	}
	return active, len(isActive)
}
